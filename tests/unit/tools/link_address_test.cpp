// SPDX-License-Identifier: BSD-3-Clause
#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <string>

#include "controlplane/files/descriptor.h"
#include "tools/daemon/address.h"
#include "tools/link/expose/listening.h"

namespace posthaste::link {
namespace {

std::string parsed(const std::string& text) {
    const auto address = HostAndPort::from_text(text);
    return address ? address->to_text() : "error";
}

SocketAddress resolved(const std::string& text) {
    return HostAndPort::from_text(text)->resolve()->front();
}

TEST(LinkAddress, without_a_host_it_is_loopback) {
    EXPECT_EQ(parsed("3003"), "127.0.0.1:3003");
    EXPECT_EQ(parsed(":3003"), "127.0.0.1:3003");
}

TEST(LinkAddress, a_listener_has_the_syntax_of_the_router) {
    const auto listened = [](const char* text, std::optional<std::uint16_t> usual_port = 4748) {
        const auto address = HostAndPort::for_listener(text, usual_port);
        return address ? address->to_text() : "error";
    };
    EXPECT_EQ(listened("3003"), "127.0.0.1:3003");
    EXPECT_EQ(listened("localhost"), "localhost:4748");
    EXPECT_EQ(listened("::1"), "[::1]:4748");
    EXPECT_EQ(listened("[::1]:0"), "[::1]:0");
    EXPECT_EQ(listened("*:3003"), listened(":3003"));
    EXPECT_TRUE(listened(":3003") == "[::]:3003" || listened(":3003") == "0.0.0.0:3003");
    EXPECT_EQ(listened("localhost", std::nullopt), "error");
    EXPECT_EQ(listened("wss://localhost:1"), "error");
    EXPECT_EQ(listened("[]:1"), "error");
}

TEST(LinkAddress, hosts_stay_as_written) {
    for (const char* text : {"localhost:80", "0.0.0.0:65535", "[::1]:1", "[fe80::1%lo]:1"}) {
        EXPECT_EQ(parsed(text), text);
    }
}

TEST(LinkAddress, other_text_is_refused) {
    for (const char* text : {"",
                             "host",
                             "host:",
                             "65536",
                             "-1",
                             "80 ",
                             "::1",
                             "[::1]",
                             "a b:80",
                             "http://host:80",
                             "host:80/mcp"}) {
        EXPECT_EQ(parsed(text), "error") << text;
    }
}

TEST(LinkAddress, knows_loopback) {
    EXPECT_TRUE(resolved("127.9.9.9:1").is_loopback());
    EXPECT_TRUE(resolved("[::1]:1").is_loopback());
    EXPECT_FALSE(resolved("0.0.0.0:1").is_loopback());
    EXPECT_FALSE(resolved("[::]:1").is_loopback());
}

TEST(LinkAddress, only_a_socket_that_listens_counts) {
    const controlplane::Descriptor server(::socket(AF_INET, SOCK_STREAM, 0));
    SocketAddress address = resolved("127.0.0.1:0");
    socklen_t size = address.size();
    ASSERT_EQ(::bind(server.get(), &address.any, size), 0);
    ASSERT_EQ(::getsockname(server.get(), &address.any, &size), 0);
    EXPECT_TRUE(is_own_address(address));
    EXPECT_FALSE(has_listener(address));
    ASSERT_EQ(::listen(server.get(), 1), 0);
    EXPECT_TRUE(has_listener(address));
}

}  // namespace
}  // namespace posthaste::link
