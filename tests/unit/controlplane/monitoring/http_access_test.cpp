// SPDX-License-Identifier: BSD-3-Clause
// Goal: only the router's own host and the listed networks read the status page, also through a
// proxy. The paths are tested with the programs, in tests/e2e/operations/test_http_access.py.
#include "controlplane/monitoring/http_access.h"

#include <gtest/gtest.h>

namespace {

using posthaste::controlplane::HttpRequest;
using posthaste::routing::IpAddress;
using posthaste::routing::Prefix;

// The refusal of a request to 10.9.0.1; empty: none.
std::string http_refusal(const char* peer,
                         decltype(HttpRequest::headers) headers = {},
                         const char* network = "10.8.0.0/24") {
    const HttpRequest request{.path = "/",
                              .headers = std::move(headers),
                              .peer = IpAddress::from_text(peer).value_or(IpAddress{}),
                              .local = *IpAddress::from_text("10.9.0.1")};
    const Prefix networks[] = {*Prefix::from_text(network)};
    return refuse_http_client(request, networks).value_or("");
}

}  // namespace

TEST(http_access, is_for_the_own_host_and_the_listed_networks) {
    for (const char* peer : {"127.0.0.1", "127.3.2.1", "::1", "10.9.0.1", "10.8.0.255"}) {
        EXPECT_EQ(http_refusal(peer), "") << peer;
    }
    for (const std::string peer : {"10.9.0.2", "10.8.1.0", "fd00::1"}) {
        EXPECT_TRUE(http_refusal(peer.c_str()).contains("add " + peer + " or its network")) << peer;
    }
    EXPECT_NE(http_refusal("unknown"), "");
}

TEST(http_access, through_a_proxy_needs_each_of_its_clients_allowed) {
    const std::pair<const char*, const char*> strangers[] = {
        {"x-forwarded-for", "10.9.0.2"},
        {"x-forwarded-for", "127.0.0.1, 10.9.0.2:4711"},
        {"x-forwarded-for", "10.9.0.2,10.8.0.1"},
        {"x-real-ip", "::ffff:10.9.0.2"},
        {"forwarded", "for=10.8.0.1, proto=https; for=\"[::ffff:10.9.0.2]:4711\""}};
    for (const auto& [name, value] : strangers) {
        for (const char* proxy : {"127.0.0.1", "10.8.0.7"}) {
            EXPECT_TRUE(http_refusal(proxy, {{"x-forwarded-for", "::1"}, {name, value}})
                            .contains("add 10.9.0.2 "))
                << value;
        }
        EXPECT_EQ(http_refusal("127.0.0.1", {{name, value}}, "10.8.0.0/15"), "") << value;
    }
    EXPECT_NE(http_refusal("10.9.0.2", {{"x-forwarded-for", "127.0.0.1"}}), "");
}

TEST(http_access, through_a_proxy_that_hides_its_client_needs_all_addresses_allowed) {
    const std::pair<const char*, const char*> hidden[] = {{"via", "1.1 proxy"},
                                                          {"x-forwarded-proto", "https"},
                                                          {"x-forwarded-for", ""},
                                                          {"forwarded", "for=_hidden"}};
    for (const auto& [name, value] : hidden) {
        EXPECT_TRUE(http_refusal("::1", {{name, value}}).contains("X-Forwarded-For")) << name;
        EXPECT_EQ(http_refusal("::1", {{name, value}}, "0.0.0.0/0"), "") << name;
    }
}

TEST(http_access, by_a_host_name_is_only_for_listed_networks_beyond_loopback) {
    EXPECT_EQ(http_refusal("10.8.0.1", {{"host", "r1.example:9747"}}), "");
    EXPECT_EQ(http_refusal("10.9.0.1", {{"host", "10.9.0.1:9747"}}), "");
    EXPECT_NE(http_refusal("10.9.0.1", {{"host", "r1.example"}}), "");
    EXPECT_NE(http_refusal("127.0.0.1", {{"host", "r1.example"}}, "0.0.0.0/0"), "");
}
