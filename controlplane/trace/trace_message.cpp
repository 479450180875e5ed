// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/trace/trace_message.h"

#include <algorithm>
#include <array>

namespace posthaste::controlplane {

namespace {

constexpr std::array<std::string_view, 4> kTraceKinds = {"watch", "watching", "hop", "stop"};

// Whether the value has the keys and types of describe_hop(). Adds missing keys as null.
bool is_valid_hop(Json& hop) {
    const auto all = [&hop](std::initializer_list<const char*> keys, auto is_valid_value) {
        return std::ranges::all_of(keys, [&](const char* key) { return is_valid_value(hop[key]); });
    };
    return hop.is_object() &&
           all({"at_ns", "duration_ns", "hop_limit"},
               [](const Json& value) { return value.is_number_unsigned(); }) &&
           all({"router", "port", "origin", "verdict"},
               [](const Json& value) { return value.is_string(); }) &&
           all({"reason", "egress", "next_router"},
               [](const Json& value) { return value.is_string() || value.is_null(); }) &&
           hop["stages"].is_object() && std::ranges::all_of(hop["stages"], &Json::is_string);
}

}  // namespace

std::string TraceMessage::encode() const {
    Json object = {{"kind", kTraceKinds[static_cast<std::size_t>(kind)]}, {"trace", trace}};
    if (kind == Kind::watch) {
        object["agent"] = agent ? agent->to_text() : "";
        object["capability"] = capability ? capability->to_text() : "";
        object["capability_name"] = capability_name;
        object["rate"] = rate;
    } else if (kind == Kind::hop) {
        object["frame"] = frame;
        object["hop"] = hop;
    }
    return to_line(object);
}

std::optional<TraceMessage> TraceMessage::decode(std::string_view text) {
    Json object = Json::parse(text, nullptr, false);
    if (!object.is_object()) {
        return std::nullopt;
    }
    const auto word = [&object](const char* key) {
        return object[key].is_string() ? object[key].get<std::string>() : std::string();
    };
    const auto number = [&object](const char* key) {
        return object[key].is_number_unsigned() ? object[key].get<std::uint64_t>() : 0;
    };
    const auto known = std::ranges::find(kTraceKinds, word("kind"));
    if (known == kTraceKinds.end() || (*known == "hop" && !is_valid_hop(object["hop"]))) {
        return std::nullopt;
    }
    return TraceMessage{.kind = static_cast<Kind>(known - kTraceKinds.begin()),
                        .trace = number("trace"),
                        .agent = routing::AgentId::from_text(word("agent")),
                        .capability = routing::AgentId::from_text(word("capability")),
                        .capability_name = word("capability_name"),
                        .rate = number("rate"),
                        .frame = word("frame"),
                        .hop = std::move(object["hop"])};
}

}  // namespace posthaste::controlplane
