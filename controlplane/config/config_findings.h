// SPDX-License-Identifier: BSD-3-Clause
// Findings: the errors of one configuration file, with their lines.
#pragma once

#include <array>
#include <cstddef>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "controlplane/config/config.h"
#include "controlplane/config/config_table.h"
#include "controlplane/config/ini_scan.h"

namespace posthaste::controlplane {

// A value as it appears in messages, shortened if it is long.
[[nodiscard]] std::string shown_value(std::string_view value);

class Findings {
  public:
    // `scan` must outlive the object.
    Findings(std::string path, const IniScan& scan);

    // FILE:LINE: [SECTION] TEXT
    void add(int line, std::string_view section, std::string_view text);
    // Adds an error about a key in the section whose header is at `line`, with its value as
    // written, or with its default if the key is missing.
    void add(int line, const KeyRow& key, std::string_view why, std::string_view allowed);
    // Adds an error about a key of a section that occurs at most once.
    void add(SectionKind section,
             std::string_view key,
             std::string_view why,
             std::string_view allowed);

    // The line of a section's header, the last one of its kind; 0: there is none.
    void set_line(SectionKind section, int line);
    [[nodiscard]] int line_of(SectionKind section) const;
    // The line of the key, or of its section's header if the key is missing.
    [[nodiscard]] int line_of(SectionKind section, std::string_view key) const;
    [[nodiscard]] int line_of(int section_line, std::string_view key) const;

    // Whether the section has an invalid value. Such a value was replaced by its default, so
    // checks against other sections would report errors that nobody made.
    [[nodiscard]] bool is_broken(int section_line) const { return broken_.contains(section_line); }

    [[nodiscard]] bool is_broken(SectionKind section) const { return is_broken(line_of(section)); }

    void set_broken(int section_line) { broken_.insert(section_line); }

    [[nodiscard]] bool has_key(int section_line, std::string_view key) const;

    // True: further errors are only counted, so their texts need not be built.
    [[nodiscard]] bool is_full() const { return found_.size() >= kConfigErrorsMax; }

    [[nodiscard]] bool empty() const { return found_.empty(); }

    // The errors in the order of their lines, at most kConfigErrorsMax.
    [[nodiscard]] std::string text() const;

  private:
    struct Finding {
        int line;
        std::string text;
    };

    [[nodiscard]] const IniEntry* entry(int section_line, std::string_view key) const;
    void push(int line, std::string text);

    std::string path_;
    const IniScan& scan_;
    std::unordered_map<int, std::size_t> section_at_;  // line of the header: index in the scan
    std::array<int, kSectionKinds> line_of_{};
    std::unordered_set<int> broken_;
    std::vector<Finding> found_;
    std::size_t left_out_ = 0;
};

// Checks that concern several values.
void check_together(const Config& config, Findings& findings);
// Of these, the checks of devices, bonds and VLANs.
void check_port_devices(const Config& config, Findings& findings);
// Of these, the checks of what differs between socket ports and others.
void check_socket_ports(const Config& config, Findings& findings);
// Of these, the checks of routers, routes and agents.
void check_references(const Config& config, Findings& findings);
// Of these, the checks of the cluster.
void check_cluster(const Config& config, Findings& findings);
// Of these, the checks of policies. Expressions are not compiled here, because that takes long.
void check_policies(const Config& config, Findings& findings);
// Of these, the checks of tenants and of what ports demand.
void check_identity(const Config& config, Findings& findings);
// Of these, the check of [system] ignore_advice.
void check_ignored_advice(const Config& config, Findings& findings);

}  // namespace posthaste::controlplane
