// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/trace_text.h"

#include <algorithm>
#include <format>

namespace posthaste::tools {

namespace {

constexpr int kStageColumns = 13;
constexpr int kSpanKindInternal = 1;
constexpr int kSpanStatusError = 2;

// A value as safe text, after `before`. Empty if the value is null.
std::string labelled(const char* before, const Json& object, const char* key) {
    const Json value = object.value(key, Json());
    return value.is_null()
               ? ""
               : before + printable(value.is_string() ? value.get<std::string>() : value.dump());
}

// "request from ID to capability NAME", "answer from ID to ID, capability NAME"
std::string frame_title(const Json& frame) {
    const std::string kind = labelled("", frame, "kind");  // only messages have one
    const std::string capability = labelled("capability ", frame, "capability");
    const std::string addressing = labelled("", frame, "addressing");
    std::string to = labelled(" to ", frame, "destination");
    if (addressing.starts_with("capability")) {
        to = (addressing == "capability-all" ? " to all providers of " : " to ") +
             (capability.empty() ? labelled("capability ", frame, "destination") : capability);
    } else if (!capability.empty()) {
        to += ", " + capability;
    }
    return (kind.empty() ? labelled("", frame, "type") : kind) +
           labelled(" from ", frame, "source") + to;
}

std::string hop_text(const Json& hop) {
    std::string text = "  " + utc(hop.at("at_ns").get<std::uint64_t>() / 1'000'000) +
                       labelled(" router ", hop, "router") + labelled(", port ", hop, "port") +
                       labelled(", worker ", hop, "worker") +
                       (hop.at("origin") == "received" ? "" : labelled(", ", hop, "origin")) + '\n';
    for (const auto& [stage, verdict] : hop.at("stages").items()) {
        text += std::format("    {:{}} {}\n",
                            printable(stage),
                            kStageColumns,
                            printable(verdict.get<std::string>()));
    }
    return text;
}

std::string random_span_id(std::mt19937_64& random) {
    return std::format("{:016x}", random() | 1);  // 0 is no id
}

void add_attribute(Json& attributes, const std::string& key, const Json& value) {
    if (value.is_string()) {
        attributes.push_back({{"key", key}, {"value", {{"stringValue", value}}}});
    } else if (value.is_number()) {
        attributes.push_back({{"key", key}, {"value", {{"intValue", value.dump()}}}});
    }
}

// Without ids.
Json span_of_hop(const Json& frame, const Json& hop) {
    Json attributes;
    for (const std::string key : {"kind",
                                  "source",
                                  "destination",
                                  "capability",
                                  "conversation",
                                  "message",
                                  "fragment",
                                  "bytes"}) {
        add_attribute(attributes, "posthaste." + key, frame.value(key, Json()));
    }
    for (const std::string key : {"port", "verdict", "reason", "egress", "next_router"}) {
        add_attribute(attributes, "posthaste." + key, hop.value(key, Json()));
    }
    for (const auto& [stage, verdict] : hop.at("stages").items()) {
        add_attribute(attributes, "posthaste.stage." + stage, verdict);
    }
    const auto at_ns = hop.at("at_ns").get<std::uint64_t>();
    Json span = {
        {"name", labelled("route ", frame, "type")},
        {"kind", kSpanKindInternal},
        {"startTimeUnixNano", std::to_string(at_ns)},
        {"endTimeUnixNano", std::to_string(at_ns + hop.at("duration_ns").get<std::uint64_t>())},
        {"attributes", std::move(attributes)}};
    if (hop.at("verdict") == "dropped") {
        span["status"] = {{"code", kSpanStatusError}, {"message", hop.at("reason")}};
    } else if (frame.value("kind", Json()) == "failure") {
        span["status"] = {{"code", kSpanStatusError}, {"message", "failure reply"}};
    }
    return span;
}

}  // namespace

std::string trace_text(const Json& frame) {
    std::string text = frame_title(frame) + labelled(", ", frame, "bytes") + " bytes" +
                       labelled("\n  conversation ", frame, "conversation") +
                       labelled(", message ", frame, "message") +
                       labelled(", of request ", frame, "request") +
                       labelled(", fragment ", frame, "fragment") +
                       labelled("\n  traceparent ", frame, "traceparent") + '\n';
    const Json& hops = frame.at("hops");
    for (const Json& hop : hops) {
        text += hop_text(hop);
        const Json next = hop.value("next_router", Json());
        const auto is_next = [&next](const Json& other) { return other.at("router") == next; };
        if (!next.is_null() && std::ranges::none_of(hops, is_next)) {
            text += labelled("  no report from router ", hop, "next_router") +
                    (frame.at("flagged").get<bool>() ? "\n" : ": the frame has no trace flag\n");
        }
    }
    return text + '\n';
}

Json trace_spans(const Json& frame, std::mt19937_64& random) {
    const std::string context = labelled("", frame, "traceparent");  // 00-TRACE-PARENT-FLAGS
    const bool has_context = context.size() == 55;
    const std::string trace =
        has_context ? context.substr(3, 32) : random_span_id(random) + random_span_id(random);
    std::string parent = has_context ? context.substr(36, 16) : "";
    Json request;
    for (const Json& hop : frame.at("hops")) {
        const std::string id = random_span_id(random);
        Json span = {{"traceId", trace}, {"spanId", id}, {"parentSpanId", parent}};
        span.update(span_of_hop(frame, hop));
        if (parent.empty()) {
            parent = id;
        }
        Json router;
        add_attribute(router["resource"]["attributes"], "service.name", "posthaste");
        add_attribute(router["resource"]["attributes"], "service.instance.id", hop.at("router"));
        router["scopeSpans"][0]["scope"]["name"] = "posthastectl";
        router["scopeSpans"][0]["spans"].push_back(std::move(span));
        request["resourceSpans"].push_back(std::move(router));
    }
    return request;
}

}  // namespace posthaste::tools
