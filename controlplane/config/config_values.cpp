// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/config/config_values.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <ranges>

#include "controlplane/config/endpoint_text.h"
#include "controlplane/config/joined.h"
#include "controlplane/config/listen_addresses.h"
#include "controlplane/config/member_list.h"
#include "controlplane/config/own_address.h"
#include "controlplane/config/port_addresses.h"
#include "controlplane/config/saved_text.h"
#include "routing/base/text.h"
#include "routing/capability/capability_name.h"
#include "routing/capability/offer.h"

namespace posthaste::controlplane {

namespace {

using routing::ExpressionFlags;
using routing::Family;
using routing::IpAddress;
using routing::Mac;
using routing::Prefix;

constexpr std::string_view kAutomatic = "auto";
constexpr std::array<std::pair<std::string_view, bool ExpressionFlags::*>, 4> kExpressionFlags = {{
    {"caseless", &ExpressionFlags::caseless},
    {"multiline", &ExpressionFlags::multiline},
    {"dotall", &ExpressionFlags::dotall},
    {"utf8", &ExpressionFlags::utf8},
}};

bool is_digits(std::string_view text) {
    return !text.empty() &&
           std::all_of(text.begin(), text.end(), [](char c) { return c >= '0' && c <= '9'; });
}

// Splits "a, b, c" and strips blanks. Empty items stay in the list, so that the caller refuses
// them.
std::vector<std::string_view> items_of(std::string_view text) {
    std::vector<std::string_view> items;
    for (std::size_t start = 0; start <= text.size();) {
        const std::size_t end = std::min(text.find(',', start), text.size());
        std::string_view item = text.substr(start, end - start);
        while (!item.empty() && (item.front() == ' ' || item.front() == '\t')) {
            item.remove_prefix(1);
        }
        while (!item.empty() && (item.back() == ' ' || item.back() == '\t')) {
            item.remove_suffix(1);
        }
        items.push_back(item);
        start = end + 1;
    }
    return items;
}

// dddd:bb:dd.f or bb:dd.f in hex.
bool is_pci_address(std::string_view text) {
    const auto shape_is = [&](std::string_view shape) {
        return text.size() == shape.size() &&
               std::equal(text.begin(), text.end(), shape.begin(), [](char c, char expected) {
                   const bool hex =
                       (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F');
                   return expected == 'x' ? hex : c == expected;
               });
    };
    return shape_is("xxxx:xx:xx.x") || shape_is("xx:xx.x");
}

// A PCI address or the name of a vdev, optionally followed by a comma and arguments.
bool is_device(std::string_view text) {
    const std::string_view device = text.substr(0, text.find(','));
    return text == dataplane::kSocketDevice || is_pci_address(device) ||
           (device.starts_with("net_") && device.size() > 4 &&
            std::all_of(device.begin(), device.end(), [](char c) {
                return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_' || c == '-';
            }));
}

Why check_text(const KeyRow& key, std::string_view text) {
    const auto bytes = static_cast<std::int64_t>(text.size());
    if (bytes < key.min || bytes > key.max) {
        return "the value has " + std::to_string(bytes) + " bytes";
    }
    if (!routing::is_printable_utf8(text)) {
        return "not printable UTF-8";
    }
    switch (key.rule) {
        case TextRule::name:
            return is_legal_name(text) ? "" : "invalid name";
        case TextRule::path:
            return text.front() == '/' ? "" : "not an absolute path";
        case TextRule::path_or_off:
            return text.front() == '/' || lower_case(text) == "off" ? "" : "not an absolute path";
        case TextRule::device:
            return is_device(text) ? "" : "not a device";
        case TextRule::capability:
            return routing::is_capability_name(text) ? "" : "not a capability name";
        case TextRule::node:
            return is_node_name(text) ? "" : "not a node name";
        case TextRule::endpoint:
            return host_endpoint_from_text(text) ? "" : "not the IP address of a host";
        case TextRule::listen:
            return parse_http_listen(text, true) ? "" : "not an address to listen on";
        case TextRule::none:
        case TextRule::ipv4:
        case TextRule::ipv6:
        case TextRule::host:
        case TextRule::offer:
        case TextRule::seed:
        case TextRule::own_address:
        case TextRule::ip_route:
        case TextRule::ip_address:
        case TextRule::network:
            return {};
    }
    return {};
}

Why read_index(const KeyRow& key, std::string_view text, unsigned& out) {
    unsigned value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (!is_digits(text) || error != std::errc{} || value > key.item_max) {
        return "'" + std::string(text.substr(0, 40)) + "' is not a number up to " +
               std::to_string(key.item_max);
    }
    out = value;
    return {};
}

Why check_item_count(const KeyRow& key, std::size_t count) {
    if (static_cast<std::int64_t>(count) <= key.max) {
        return {};
    }
    return "more than " + std::to_string(key.max) + " items";
}

}  // namespace

bool is_node_name(std::string_view name) {
    return !name.empty() && std::all_of(name.begin(), name.end(), [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
               c == '.' || c == '-';
    });
}

std::string node_name_of_host(std::string host) {
    std::ranges::replace_if(
        host,
        [](char c) {
            return !is_node_name({&c, 1});
        },
        '-');
    return host;
}

bool is_legal_name(std::string_view name) {
    return !name.empty() && name.size() <= 32 && std::all_of(name.begin(), name.end(), [](char c) {
        return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '_' || c == '-';
    });
}

Why read_number(const KeyRow& key, std::string_view text, std::int64_t& out) {
    std::int64_t value = 0;
    if (!is_digits(text)) {
        const bool has_unit = text[0] >= '0' && text[0] <= '9';
        return has_unit ? "not a whole number; units and signs are not supported"
                        : "not a whole number";
    }
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error != std::errc{} || value < key.min || value > key.max) {
        return "out of range";
    }
    out = value;
    return {};
}

Why read_value(const KeyRow& key, std::string_view text, std::optional<std::uint32_t>& out) {
    if (lower_case(text) == kAutomatic) {
        out = std::nullopt;
        return {};
    }
    std::int64_t number = 0;
    Why why = read_number(key, text, number);
    if (why.empty()) {
        out = static_cast<std::uint32_t>(number);
    }
    return why;
}

Why read_value(const KeyRow& /*key*/, std::string_view text, bool& out) {
    const std::string word = lower_case(text);
    if (word == "yes" || word == "true" || word == "on") {
        out = true;
    } else if (word == "no" || word == "false" || word == "off") {
        out = false;
    } else {
        return "neither yes nor no";
    }
    return {};
}

Why read_value(const KeyRow& key, std::string_view text, std::string& out) {
    Why why = check_text(key, text);
    if (why.empty()) {
        out = key.rule == TextRule::path_or_off && text.front() != '/' ? "" : text;
    }
    return why;
}

Why read_value(const KeyRow& /*key*/, std::string_view text, ExpressionFlags& out) {
    ExpressionFlags flags;
    for (const std::string_view item : items_of(text)) {
        const auto known = std::find_if(
            kExpressionFlags.begin(),
            kExpressionFlags.end(),
            [word = lower_case(item)](const auto& each) { return each.first == word; });
        if (known == kExpressionFlags.end()) {
            return "unknown value '" + std::string(item.substr(0, 40)) + "'";
        }
        flags.*known->second = true;
    }
    out = flags;
    return {};
}

Why read_value(const KeyRow& /*key*/, std::string_view text, std::optional<Mac>& out) {
    const std::optional<Mac> mac = Mac::from_text(text);
    if (!mac) {
        return "not a MAC address";
    }
    if (mac->is_group() || mac->is_zero()) {
        return "not a unicast address";
    }
    out = mac;
    return {};
}

Why read_value(const KeyRow& key, std::string_view text, IpAddress& out) {
    const std::optional<IpAddress> address = IpAddress::from_text(text);
    if (!address) {
        return "not an IP address";
    }
    if ((key.rule == TextRule::ipv4 && address->family != Family::ipv4) ||
        (key.rule == TextRule::ipv6 && address->family != Family::ipv6)) {
        return "wrong address family";
    }
    if ((key.rule == TextRule::host || key.rule == TextRule::own_address)
            ? !address->is_host_or_loopback()
            : !address->is_unicast_host()) {
        return "not a unicast address";
    }
    out = *address;
    return {};
}

Why read_value(const KeyRow& key, std::string_view text, std::optional<IpAddress>& out) {
    if (key.rule == TextRule::own_address && is_address_choice(text)) {
        out = choose_own_address(text, host_addresses());
        return {};
    }
    IpAddress address;
    Why why = read_value(key, text, address);
    if (why.empty()) {
        out = address;
    }
    return why;
}

Why read_value(const KeyRow& key, std::string_view text, std::vector<Prefix>& out) {
    std::vector<Prefix> prefixes;
    for (const std::string_view item : items_of(text)) {
        // The device decides whether a length is needed, and it may stand in a later line.
        const std::optional<IpAddress> alone = IpAddress::from_text(item);
        const bool is_network = key.rule == TextRule::network;
        const std::optional<Prefix> prefix =
            alone ? Prefix{*alone, static_cast<std::uint8_t>(is_network ? alone->size() * 8 : 0)}
                  : Prefix::from_text(item);
        const std::string shown = "'" + std::string(item.substr(0, 60)) + "'";
        if (!prefix || (prefix->length == 0 && !alone && !is_network)) {
            return shown + " is not ADDRESS/LENGTH";
        }
        const bool is_wildcard = is_network ? !alone : alone && alone->is_any();
        if (!prefix->address.is_host_or_loopback() && !is_wildcard) {
            return shown + " is not a unicast address";
        }
        prefixes.push_back(*prefix);
    }
    Why why = check_item_count(key, prefixes.size());
    if (why.empty()) {
        out = std::move(prefixes);
    }
    return why;
}

Why read_value(const KeyRow& key, std::string_view text, std::vector<unsigned>& out) {
    std::vector<unsigned> numbers;
    for (const std::string_view item : items_of(text)) {
        const std::size_t dash = item.find('-');
        unsigned first = 0;
        unsigned last = 0;
        Why why = read_index(key, item.substr(0, dash), first);
        if (why.empty()) {
            why = dash == std::string_view::npos ? read_index(key, item, last)
                                                 : read_index(key, item.substr(dash + 1), last);
        }
        if (why.empty() && last < first) {
            why = "range '" + std::string(item) + "' is descending";
        }
        if (why.empty()) {
            why = check_item_count(key, numbers.size() + last - first + 1);
        }
        if (!why.empty()) {
            return why;
        }
        for (unsigned value = first; value <= last; ++value) {
            numbers.push_back(value);
        }
    }
    out = std::move(numbers);
    return {};
}

// The error of one item. `name` becomes the part that must be unique in the list.
Why check_item(const KeyRow& key, std::string_view item, std::string& name) {
    name = item;
    if (!routing::is_printable_utf8(item)) {
        return "not printable UTF-8";
    }
    if (key.rule == TextRule::offer) {
        auto offer = routing::offer_from_text(item);
        if (!offer) {
            return std::move(offer.error());
        }
        name = std::move(offer->text);
    }
    if (key.rule == TextRule::device) {
        name = lower_case(item.substr(0, item.find(',')));
        return is_device(item) ? "" : "'" + name + "' is not a device";
    }
    if (key.rule == TextRule::seed && !host_endpoint_from_text(item) &&
        !named_endpoint_from_text(item)) {
        return "'" + std::string(item) + "' is not HOST or HOST:PORT";
    }
    return {};
}

Why read_value(const KeyRow& key, std::string_view text, std::vector<std::string>& out) {
    std::vector<std::string> texts;
    std::vector<std::string> names;
    const std::vector<std::string> devices = member_devices(text);
    for (const std::string_view item :
         key.rule == TextRule::device
             ? std::vector<std::string_view>(devices.begin(), devices.end())
             : items_of(text)) {
        if (item.empty() || static_cast<std::int64_t>(item.size()) > key.item_max) {
            return "an item has " + std::to_string(item.size()) + " bytes";
        }
        std::string name;
        if (Why why = check_item(key, item, name); !why.empty()) {
            return why;
        }
        if (std::find(names.begin(), names.end(), name) != names.end()) {
            return "'" + name + "' is listed twice";
        }
        texts.emplace_back(item);
        names.push_back(std::move(name));
    }
    Why why = check_item_count(key, texts.size());
    if (why.empty()) {
        out = std::move(texts);
    }
    return why;
}

std::string write_value(std::optional<std::uint32_t> value) {
    return value ? std::to_string(*value) : std::string(kAutomatic);
}

std::string write_value(bool value) {
    return value ? "yes" : "no";
}

std::string write_value(const std::string& value) {
    return value;
}

std::string write_value(const ExpressionFlags& value) {
    const auto is_set = [&value](const auto& each) { return value.*each.second; };
    return joined(kExpressionFlags | std::views::filter(is_set) | std::views::keys);
}

std::string write_value(const std::optional<Mac>& value) {
    return value ? value->to_text() : "";
}

std::string write_value(const IpAddress& value) {
    return value.is_none() ? "" : value.to_text();
}

std::string write_value(const std::optional<IpAddress>& value) {
    return value ? value->to_text() : "";
}

std::string write_value(const std::vector<Prefix>& value) {
    return joined(value, ", ", address_text);
}

std::string write_value(const std::vector<unsigned>& value) {
    return joined(value, ", ", [](unsigned number) { return std::to_string(number); });
}

std::string write_value(const std::vector<std::string>& value) {
    return joined(value);
}

}  // namespace posthaste::controlplane
