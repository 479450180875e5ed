// SPDX-License-Identifier: BSD-3-Clause
// The table of all configuration keys.
//
// Parsing, ranges, errors about unknown keys, --print-defaults, `show config`, reloads and tests
// of the documentation use it. No other place lists keys. Defaults are the initial values in
// controlplane/config/config.h.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <variant>

#include "controlplane/config/config.h"

namespace posthaste::controlplane {

enum class SectionKind : std::uint8_t {
    system,
    eal,
    dataplane,
    agents,
    lookup,
    capabilities,
    policies,
    neighbours,
    admin,
    http,
    cluster,
    store,
    port,
    router,
    route,
    agent,
    policy,
    tenant,
};

inline constexpr std::size_t kSectionKinds = 18;
inline constexpr std::size_t kSingleSections = 12;  // the first ones occur at most once

struct SectionRow {
    SectionKind kind;
    std::string_view word;
    std::string_view argument;  // follows the word in the header; empty: nothing
    std::string_view example;   // an argument for --print-defaults
    std::string_view help;
};

[[nodiscard]] std::span<const SectionRow> config_sections();

enum class KeyType : std::uint8_t {
    number,
    number_or_auto,
    boolean,
    word,
    text,
    numbers,
    mac,
    ip,
    prefixes,
    texts,
    flags
};

// Rules for a text, in addition to being printable.
enum class TextRule : std::uint8_t {
    none,
    name,    // [a-z0-9_-], 1 to 32 bytes
    path,    // absolute
    device,  // a PCI address, a vdev string or socket
    ipv4,    // for addresses: only this family
    ipv6,
    host,         // for addresses: loopback, too
    offer,        // for lists: a capability name, then optionally @PRIORITY and *WEIGHT
    capability,   // a capability name
    node,         // [A-Za-z0-9.-]
    seed,         // for lists: an address or a host name, then optionally :PORT
    own_address,  // like host, or auto or a network; see own_address.h
    listen,       // ADDRESS, ADDRESS:PORT or off
    endpoint,     // ADDRESS or ADDRESS:PORT of a host
    ip_route,     // for lists: PREFIX via GATEWAY ...
    ip_address,   // for lists
    network,      // for lists: ADDRESS or ADDRESS/LENGTH, of any hosts
    path_or_off,
};

using Target = std::variant<SystemConfig*,
                            EalConfig*,
                            DataplaneConfig*,
                            AgentsConfig*,
                            LookupConfig*,
                            CapabilitiesConfig*,
                            PoliciesConfig*,
                            NeighboursConfig*,
                            AdminConfig*,
                            HttpConfig*,
                            ClusterConfig*,
                            StoreConfig*,
                            PortConfig*,
                            RouterConfig*,
                            RouteConfig*,
                            AgentConfig*,
                            PolicyConfig*,
                            TenantConfig*>;
using Source = std::variant<const SystemConfig*,
                            const EalConfig*,
                            const DataplaneConfig*,
                            const AgentsConfig*,
                            const LookupConfig*,
                            const CapabilitiesConfig*,
                            const PoliciesConfig*,
                            const NeighboursConfig*,
                            const AdminConfig*,
                            const HttpConfig*,
                            const ClusterConfig*,
                            const StoreConfig*,
                            const PortConfig*,
                            const RouterConfig*,
                            const RouteConfig*,
                            const AgentConfig*,
                            const PolicyConfig*,
                            const TenantConfig*>;

// Whether the routers of a cluster compare a key; see peers/settings_digest.h.
enum class Compared : std::uint8_t {
    by_section,  // yes in [tenant] and [policy], so that no new rule is left out; otherwise no
    yes,         // for a port: the weakest value of the edge ports
    no,
};

struct KeyRow {
    SectionKind section = SectionKind::system;
    std::string_view name{};
    KeyType type = KeyType::number;
    bool has_auto = false;  // a number that the router can also derive from other keys
    // Numbers: the value. Texts: bytes. Lists: number of items; item_max bounds each item.
    std::int64_t min = 0;
    std::int64_t max = 0;
    std::int64_t item_max = 0;
    std::string_view words{};  // word, flags: the allowed values, separated by ", "
    std::string_view unit{};   // as in the key's name: ms, mb, us
    TextRule rule = TextRule::none;
    bool required = false;
    bool reloadable = false;
    Compared compared = Compared::by_section;
    std::string_view weakest_first{};   // of a compared word or boolean of a port: all its values
    std::string_view example{};         // for --print-defaults if there is no default
    std::string_view help{};            // one or more sentences
    std::string_view socket_default{};  // what apply_socket_defaults() sets, in words
    std::string_view access_default{};  // what apply_access_defaults() sets, in words

    // Reads `text` into the field. Returns the error; empty: none.
    std::string (*read)(const KeyRow& key, std::string_view text, Target target) = nullptr;
    // The field in the form that read() accepts; empty: not set.
    std::string (*write)(Source source) = nullptr;
    // The default; empty: not set.
    std::string (*initial)() = nullptr;
};

// Whether initial() is what a file without the key gets.
[[nodiscard]] constexpr bool has_fixed_default(const KeyRow& key) noexcept {
    return !key.required && key.access_default.empty();
}

[[nodiscard]] constexpr bool is_compared(const KeyRow& key) noexcept {
    return key.compared == Compared::yes ||
           (key.compared == Compared::by_section &&
            (key.section == SectionKind::tenant || key.section == SectionKind::policy));
}

[[nodiscard]] std::span<const KeyRow> config_keys();
[[nodiscard]] std::span<const KeyRow> config_keys(SectionKind section);
// nullptr: there is no such key.
[[nodiscard]] const KeyRow* find_key(SectionKind section, std::string_view name);
[[nodiscard]] const SectionRow* find_section(std::string_view word);
[[nodiscard]] const SectionRow& section_row(SectionKind kind);

// "1 to 64", "yes or no", "edge or fabric", for messages and comments.
[[nodiscard]] std::string allowed_text(const KeyRow& key);

// The sections that occur at most once, in the order of config_sections().
[[nodiscard]] std::array<Source, kSingleSections> single_sections(const Config& config);
[[nodiscard]] std::array<Target, kSingleSections> single_sections(Config& config);

}  // namespace posthaste::controlplane
