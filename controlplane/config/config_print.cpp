// SPDX-License-Identifier: BSD-3-Clause
// A configuration as an ini text: print_defaults() and print_config().
//
// Lines that begin with '#' explain; lines that begin with ';' are settings that are not set.
#include "controlplane/config/config_print.h"

#include <algorithm>
#include <limits>

#include "controlplane/config/config_table.h"

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kColumns = 100;

// "# text", broken at blanks.
std::string comment(std::string_view text) {
    std::string result;
    std::string line = "#";
    while (!text.empty()) {
        const std::size_t end = std::min(text.find(' '), text.size());
        if (line.size() + 1 + end > kColumns) {
            result += line + "\n";
            line = "#";
        }
        line += " " + std::string(text.substr(0, end));
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return result + line + "\n";
}

// Adds quotes where the value would otherwise be misread. No value contains both kinds of
// quotes, because such a value cannot be read.
std::string quoted_if_needed(const std::string& value) {
    const bool plain = value.find_first_of(";#\"'\\") == std::string::npos &&
                       value.front() != ' ' && value.back() != ' ' && value.front() != '\t' &&
                       value.back() != '\t';
    if (plain) {
        return value;
    }
    const char quote = value.find('"') == std::string::npos ? '"' : '\'';
    return quote + value + quote;
}

std::string describe(const KeyRow& key) {
    const std::string initial =
        has_fixed_default(key) ? key.initial() : std::string(key.access_default);
    const std::string with_sockets =
        key.socket_default.empty()
            ? ""
            : comment("Default if all ports are sockets: " + std::string(key.socket_default) + ".");
    const char* const compared = is_compared(key) ? " Routers of a cluster compare this key." : "";
    return comment(std::string(key.help) + compared) + with_sockets +
           comment("Allowed: " + allowed_text(key) + ".") +
           comment((initial.empty()
                        ? std::string(key.required ? "Required." : "Not set by default.")
                        : "Default: " + initial + ".") +
                   (key.reloadable ? " Read again on SIGHUP." : " A change needs a restart."));
}

bool replaces_device(const KeyRow& key) {
    return key.section == SectionKind::port && (key.name == "members" || key.name == "parent");
}

enum class Form : std::uint8_t {
    values,
    explained_values,
    defaults,  // explained; a default that depends on other keys is left unset
    example,   // like defaults, and the whole section is commented out
};

// The text of one section. A key that is not set appears with its example after ';'.
std::string section_text(SectionKind kind, const std::string& argument, Source source, Form form) {
    const bool with_help = form != Form::values;
    const std::string_view mark = form == Form::example ? ";" : "";
    const SectionRow& row = section_row(kind);
    std::string text = with_help ? comment(row.help) : "";
    text += std::string(mark) + "[" + std::string(row.word) +
            (argument.empty() ? "" : " " + argument) + "]\n";
    for (const KeyRow& key : config_keys(kind)) {
        const std::string value =
            form >= Form::defaults && !key.access_default.empty() ? "" : key.write(source);
        if (with_help) {
            text += describe(key);
        }
        if (!value.empty()) {
            text +=
                std::string(mark) + std::string(key.name) + " = " + quoted_if_needed(value) + "\n";
        } else if (with_help) {
            text += (replaces_device(key) ? ";;" : ";") + std::string(key.name) + " = " +
                    quoted_if_needed(std::string(key.example)) + "\n";
        }
    }
    return text + "\n";
}

// Fills the required keys with their examples from the table.
template <typename Section>
Section with_examples(SectionKind kind) {
    Section section;
    for (const KeyRow& key : config_keys(kind)) {
        if (key.required) {
            (void)key.read(key, key.example, &section);
        }
    }
    return section;
}

std::string named_example(SectionKind kind, Source source, Form form = Form::example) {
    return section_text(kind, std::string(section_row(kind).example), source, form);
}

std::string single_texts(const Config& config) {
    std::string text;
    const auto singles = single_sections(config);
    for (std::size_t i = 0; i < singles.size(); ++i) {
        text += section_text(static_cast<SectionKind>(i), "", singles[i], Form::explained_values);
    }
    return text;
}

}  // namespace

std::string print_defaults() {
    std::string text =
        "# Posthaste configuration with every key. Lines that begin with '#' are descriptions;\n"
        "# lines that begin with ';' are optional settings. Only [port NAME] is required; omitted\n"
        "# keys use their defaults. Quote values that contain ';', '#' or a quote. Validate a "
        "file\n"
        "# with posthaste --check FILE. A line that begins with ';;' is an alternative to "
        "device.\n\n";
    text += single_texts(Config{});
    const auto port = with_examples<PortConfig>(SectionKind::port);
    const auto router = with_examples<RouterConfig>(SectionKind::router);
    const auto route = with_examples<RouteConfig>(SectionKind::route);
    const auto agent = with_examples<AgentConfig>(SectionKind::agent);
    text += named_example(SectionKind::port, &port, Form::defaults);
    text += named_example(SectionKind::router, &router);
    text += named_example(SectionKind::route, &route);
    const auto policy = with_examples<PolicyConfig>(SectionKind::policy);
    text += named_example(SectionKind::agent, &agent);
    text += named_example(SectionKind::policy, &policy);
    const auto tenant = with_examples<TenantConfig>(SectionKind::tenant);
    text += named_example(SectionKind::tenant, &tenant, Form::defaults);
    text.pop_back();
    return text;
}

bool ConfigPrinter::print_some(const Config& config, std::size_t count) {
    if (text_.empty()) {
        text_ = single_texts(config);
    }
    std::size_t before = 0;  // sections of the kinds that came earlier
    const auto print = [&](SectionKind kind, const auto& sections, const auto& argument) {
        for (; count > 0 && printed_ < before + sections.size(); --count, ++printed_) {
            const auto& section = sections[printed_ - before];
            text_ += section_text(kind,
                                  argument(section),
                                  &section,
                                  printed_ == before ? Form::explained_values : Form::values);
        }
        before += sections.size();
    };
    const auto name = [](const auto& section) { return section.name; };
    const auto id = [](const auto& section) { return section.agent.to_text(); };
    print(SectionKind::port, config.ports, name);
    print(SectionKind::router, config.routers, name);
    print(SectionKind::route, config.routes, id);
    print(SectionKind::agent, config.static_agents, id);
    print(SectionKind::policy, config.content_policies, name);
    print(SectionKind::tenant, config.tenants, name);
    if (printed_ < before) {
        return false;
    }
    text_.pop_back();
    return true;
}

std::string print_config(const Config& config) {
    ConfigPrinter printer;
    static_cast<void>(printer.print_some(config, std::numeric_limits<std::size_t>::max()));
    return printer.take_text();
}

}  // namespace posthaste::controlplane
