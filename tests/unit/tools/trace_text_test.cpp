// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/trace_text.h"

#include <gtest/gtest.h>

#include <map>
#include <random>
#include <string>
#include <vector>

#include "tools/ctl/text.h"

namespace posthaste::tools {
namespace {

// A request that r1 sends on to r2, which drops it.
Json frame_over_two_routers() {
    return Json::parse(R"({
        "type": "data", "kind": "request", "source": "A", "destination": "B", "bytes": 72,
        "addressing": "agent", "capability": null, "message": 7, "flagged": true,
        "hops": [
            {"router": "r1", "at_ns": 1500000000, "duration_ns": 40, "worker": 0, "port": "edge",
             "origin": "received", "verdict": "forwarded", "reason": null, "egress": "fabric",
             "next_router": "r2", "stages": {"lookup": "agent"}},
            {"router": "r2", "at_ns": 1502000000, "duration_ns": 90, "worker": 1, "port": "fabric",
             "origin": "received", "verdict": "dropped", "reason": "policy", "egress": null,
             "next_router": null, "stages": {"policy": "dropped"}}]})");
}

std::string title_of(const Json& frame) {
    const std::string text = trace_text(frame);
    return text.substr(0, text.find('\n'));
}

std::map<std::string, Json> attributes_of(const Json& owner) {
    std::map<std::string, Json> values;
    for (const Json& attribute : owner.at("attributes")) {
        values[attribute.at("key").get<std::string>()] = attribute.at("value");
    }
    return values;
}

Json resource_spans_of(const Json& frame) {
    std::seed_seq seed{1};
    std::mt19937_64 random(seed);
    return trace_spans(frame, random).at("resourceSpans");
}

std::vector<Json> spans_of(const Json& frame) {
    std::vector<Json> spans;
    for (const Json& router : resource_spans_of(frame)) {
        spans.push_back(router.at("scopeSpans").at(0).at("spans").at(0));
    }
    return spans;
}

TEST(trace_text, routers_follow_the_frame_in_their_order) {
    EXPECT_EQ(trace_text(frame_over_two_routers()),
              "request from A to B, 72 bytes, message 7\n"
              "  1970-01-01T00:00:01.500Z router r1, port edge, worker 0\n"
              "    lookup        agent\n"
              "  1970-01-01T00:00:01.502Z router r2, port fabric, worker 1\n"
              "    policy        dropped\n\n");
}

TEST(trace_text, the_title_names_a_capability_by_how_it_is_addressed) {
    Json frame = frame_over_two_routers();
    frame.erase("message");
    frame["addressing"] = "capability";
    EXPECT_EQ(title_of(frame), "request from A to capability B, 72 bytes");
    frame["capability"] = "ocr";
    EXPECT_EQ(title_of(frame), "request from A to capability ocr, 72 bytes");
    frame["addressing"] = "capability-all";
    EXPECT_EQ(title_of(frame), "request from A to all providers of capability ocr, 72 bytes");
    frame["addressing"] = "agent";
    frame["kind"] = nullptr;
    EXPECT_EQ(title_of(frame), "data from A to B, capability ocr, 72 bytes");
}

TEST(trace_text, a_router_without_a_report_is_named) {
    Json frame = frame_over_two_routers();
    frame["hops"].erase(1);
    EXPECT_TRUE(trace_text(frame).ends_with("  no report from router r2\n\n"));
    frame["flagged"] = false;
    EXPECT_TRUE(trace_text(frame).ends_with("router r2: the frame has no trace flag\n\n"));
}

TEST(trace_spans, all_hops_are_children_of_the_frames_context) {
    Json frame = frame_over_two_routers();
    frame["traceparent"] = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
    const std::vector<Json> spans = spans_of(frame);
    ASSERT_EQ(spans.size(), 2U);
    for (const Json& span : spans) {
        EXPECT_EQ(span.at("traceId"), "4bf92f3577b34da6a3ce929d0e0e4736");
        EXPECT_EQ(span.at("parentSpanId"), "00f067aa0ba902b7");
        EXPECT_EQ(span.at("spanId").get<std::string>().size(), 16U);
    }
    EXPECT_NE(spans[0].at("spanId"), spans[1].at("spanId"));
}

TEST(trace_spans, without_a_context_the_first_hop_begins_a_trace) {
    const std::vector<Json> spans = spans_of(frame_over_two_routers());
    ASSERT_EQ(spans.size(), 2U);
    EXPECT_EQ(spans[0].at("traceId").get<std::string>().size(), 32U);
    EXPECT_EQ(spans[1].at("traceId"), spans[0].at("traceId"));
    EXPECT_EQ(spans[0].at("parentSpanId"), "");
    EXPECT_EQ(spans[1].at("parentSpanId"), spans[0].at("spanId"));
}

TEST(trace_spans, a_span_has_the_times_and_the_verdict_of_its_router) {
    const std::vector<Json> spans = spans_of(frame_over_two_routers());
    ASSERT_EQ(spans.size(), 2U);
    EXPECT_EQ(spans[0].at("name"), "route data");
    EXPECT_EQ(spans[0].at("startTimeUnixNano"), "1500000000");
    EXPECT_EQ(spans[0].at("endTimeUnixNano"), "1500000040");
    EXPECT_FALSE(spans[0].contains("status"));
    EXPECT_EQ(spans[1].at("status"), Json::parse(R"({"code": 2, "message": "policy"})"));

    const std::map<std::string, Json> first = attributes_of(spans[0]);
    EXPECT_EQ(first.at("posthaste.bytes").at("intValue"), "72");
    EXPECT_EQ(first.at("posthaste.next_router").at("stringValue"), "r2");
    EXPECT_EQ(first.at("posthaste.stage.lookup").at("stringValue"), "agent");
    EXPECT_FALSE(first.contains("posthaste.reason"));
    const Json second = resource_spans_of(frame_over_two_routers()).at(1).at("resource");
    EXPECT_EQ(attributes_of(second).at("service.instance.id").at("stringValue"), "r2");
}

TEST(trace_spans, the_spans_of_a_failure_reply_are_errors) {
    Json frame = frame_over_two_routers();
    frame["kind"] = "failure";
    const std::vector<Json> spans = spans_of(frame);
    ASSERT_EQ(spans.size(), 2U);
    EXPECT_EQ(spans[0].at("name"), "route data");
    EXPECT_EQ(spans[0].at("status"), Json::parse(R"({"code": 2, "message": "failure reply"})"));
    EXPECT_EQ(spans[1].at("status").at("message"), "policy");
}

}  // namespace
}  // namespace posthaste::tools
