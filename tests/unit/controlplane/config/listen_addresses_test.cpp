// SPDX-License-Identifier: BSD-3-Clause
// What users type after --listen.
#include "controlplane/config/listen_addresses.h"

#include <gtest/gtest.h>

namespace posthaste::controlplane {
namespace {

// "ADDRESS ... PORT; ...", or the error.
std::string listened(const std::vector<std::string>& words, bool has_ipv6 = true) {
    const auto found = parse_listen(words, has_ipv6);
    if (!found) {
        return found.error();
    }
    std::string text;
    for (const ListenPort& port : *found) {
        text += text.empty() ? "" : "; ";
        for (const routing::IpAddress& address : port.addresses) {
            text += address.to_text() + ' ';
        }
        text += std::to_string(port.port);
    }
    return text;
}

TEST(parse_listen, takes_the_usual_forms) {
    EXPECT_EQ(listened({"127.0.0.1:5000"}), "127.0.0.1 5000");
    EXPECT_EQ(listened({"127.0.0.1"}), "127.0.0.1 4747");
    EXPECT_EQ(listened({"5000"}), "127.0.0.1 5000");
    EXPECT_EQ(listened({"[::1]:5000"}), "::1 5000");
    EXPECT_EQ(listened({"[::1]"}), "::1 4747");
    EXPECT_EQ(listened({"::1"}), "::1 4747");
    EXPECT_EQ(listened({"0.0.0.0:0"}), "0.0.0.0 0");
    EXPECT_EQ(listened({"::"}), ":: 4747");
}

TEST(parse_listen, names_stand_for_the_families_of_the_machine) {
    EXPECT_EQ(listened({"LocalHost:5000"}), "127.0.0.1 ::1 5000");
    EXPECT_EQ(listened({"localhost"}, false), "127.0.0.1 4747");
    EXPECT_EQ(listened({":5000"}), "0.0.0.0 :: 5000");
    EXPECT_EQ(listened({"*:5000"}, false), "0.0.0.0 5000");
}

TEST(parse_listen, addresses_of_one_port_do_not_overlap) {
    EXPECT_EQ(listened({"192.0.2.1", "[::1]:5000", "::1"}), "192.0.2.1 ::1 4747; ::1 5000");
    EXPECT_EQ(listened({"localhost", "0.0.0.0", "192.0.2.1"}), "::1 0.0.0.0 4747");
    EXPECT_EQ(listened({"5000", "localhost:5000"}), "127.0.0.1 ::1 5000");
}

TEST(parse_http_listen, takes_a_list_of_the_same_forms) {
    const auto ports = parse_http_listen("192.0.2.1, [2001:db8::1],:9000", true).value();
    ASSERT_EQ(ports.size(), 2U);
    EXPECT_EQ(ports[0].port, 9'747);
    EXPECT_EQ(ports[0].addresses.size(), 2U);
    EXPECT_EQ(ports[1].port, 9'000);
    EXPECT_EQ(ports[1].addresses.size(), 2U);
    EXPECT_TRUE(parse_http_listen("off", true).value().empty());
    for (const char* const text : {":0", "192.0.2.1,", "off, 9000", "example.org"}) {
        EXPECT_FALSE(parse_http_listen(text, true)) << text;
    }
}

TEST(parse_listen, refuses_the_rest_with_the_word_and_the_cause) {
    const std::pair<const char*, const char*> cases[] = {
        {"", "not an IP address"},
        {"example.org:4747", "not an IP address"},
        {"udp://127.0.0.1:4747", "not an IP address"},
        {"127.0.0.1/8", "not an IP address"},
        {"[::1", "not an IP address"},
        {"[]:4747", "not an IP address"},
        {"[fe80::1%lo]:4747", "an address takes no zone"},
        {"fe80::1", "a link-local address"},
        {"224.0.0.1", "not the address of a host"},
        {"::ffff:127.0.0.1", "not the address of a host"},
        {"127.0.0.1:", "not a port"},
        {"127.0.0.1:-1", "not a port"},
        {"65536", "not a port"},
        {"[::1]:http", "not a port"}};
    for (const auto& [word, cause] : cases) {
        const std::string error = listened({word});
        EXPECT_TRUE(error.starts_with("--listen " + std::string(word) + ": " + cause)) << error;
    }
}

}  // namespace
}  // namespace posthaste::controlplane
