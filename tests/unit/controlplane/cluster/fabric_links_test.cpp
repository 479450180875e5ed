// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/cluster/fabric_links.h"

#include <gtest/gtest.h>

#include <array>
#include <random>

#include "controlplane/process/version.h"

namespace posthaste::controlplane {
namespace {

constexpr std::uint8_t kFabricKindOpen = 1;

// Two routers that have never met. Only the first knows of the other. The test is their fabric.
class FabricPair {
  public:
    FabricPair(const std::vector<std::string>& first_keys,
               const std::vector<std::string>& second_keys)
        : ends_{open("a", first_keys), open("b", second_keys)} {
        ends_[0]->membership().add_failed(*ends_[1]->membership().member("b"), now_ms_);
    }

    // `outdated` replaces some of its tags.
    void introduce_first(gossip::membership::Tags outdated = {}) {
        auto member = *first().membership().member("a");
        outdated.merge(member.tags);
        member.tags = std::move(outdated);
        second().membership().add_failed(member, now_ms_);
    }

    [[nodiscard]] Cluster& first() { return *ends_[0]; }

    [[nodiscard]] Cluster& second() { return *ends_[1]; }

    [[nodiscard]] bool agree_on_tags() {
        return first().membership().member("a")->tags == second().membership().member("a")->tags;
    }

    [[nodiscard]] const gossip::claims::Session* session() {
        return second().routes().session_of(ends_[0]->self());
    }

    // Returns the datagrams for the second router.
    FabricDatagrams run(unsigned turns, std::uint64_t step_ms) {
        FabricDatagrams carried;
        for (; turns > 0; --turns, now_ms_ += step_ms) {
            for (std::size_t end = 0; end < 2; ++end) {
                Cluster& other = *ends_[1 - end];
                ends_[end]->set_reached(other.self(), true, now_ms_);
                // A turn has a budget of real time, which must not delay input in virtual time.
                while (ends_[end]->turn(now_ms_)) {
                }
                for (const auto& datagram : ends_[end]->take_fabric_output()) {
                    other.receive_from_fabric(datagram.second);
                    if (end == 0) {
                        carried.push_back(datagram);
                    }
                }
            }
        }
        return carried;
    }

  private:
    // Both announce ports on which nothing responds.
    [[nodiscard]] std::unique_ptr<Cluster> open(const std::string& name,
                                                const std::vector<std::string>& keys) const {
        ClusterConfig config;
        config.address = loopback_;
        config.port = 0;
        config.route_port = 0;
        config.announce_route_port = bound_port(unserved_);
        config.announce = text_of(socket_address(loopback_, bound_port(unread_)));
        config.claims_max = 1'024;
        const ClusterStart start{.generation = {1, 1},
                                 .fabric_port = 4'747,
                                 .fabric = loopback_,
                                 .keys = keys,
                                 .random_seed = static_cast<std::uint64_t>(name[0])};
        return Cluster::open(config, name, start, now_ms_).value();
    }

    std::uint64_t now_ms_ = 1'000;
    routing::IpAddress loopback_ = *routing::IpAddress::from_text("127.0.0.1");
    Descriptor unserved_ = open_listener(socket_address(loopback_, 0)).value();
    Descriptor unread_ = open_datagrams(socket_address(loopback_, 0)).value();
    std::array<std::unique_ptr<Cluster>, 2> ends_;
};

TEST(fabric_links, an_unknown_router_needs_the_cluster_key) {
    using Keys = std::vector<std::string>;
    const Keys right{std::string(16, 'r')};
    const Keys wrong{std::string(16, 'w')};
    for (const auto& [first, second] :
         {std::pair(wrong, right), std::pair(Keys(), right), std::pair(Keys(), Keys())}) {
        FabricPair pair(first, second);
        ASSERT_FALSE(pair.run(90, 10).empty());
        EXPECT_TRUE(pair.second().routers().empty());
    }
}

TEST(fabric_links, replayed_and_truncated_datagrams_change_no_session) {
    FabricPair pair({std::string(16, 'r')}, {std::string(16, 'r')});
    const FabricDatagrams recorded = pair.run(90, 10);
    ASSERT_NE(pair.session(), nullptr);
    const auto connection = pair.session()->connection();
    EXPECT_NE(connection & kFabricConnectionBit, 0U);
    for (const auto& [to, datagram] : recorded) {
        for (std::size_t size = 0; size <= datagram.size(); ++size) {
            pair.second().receive_from_fabric(std::span(datagram).first(size));
            pair.run(1, 0);
        }
    }
    pair.run(5, 0);
    ASSERT_NE(pair.session(), nullptr);
    EXPECT_EQ(pair.session()->connection(), connection);
}

TEST(fabric_links, a_router_announces_its_version) {
    FabricPair pair({}, {});
    EXPECT_EQ(pair.first().membership().member("a").value().tags.at("ver"), version());
}

TEST(fabric_links, a_router_that_restarted_before_it_failed_updates_its_tags) {
    FabricPair pair({}, {});
    pair.run(50, 100);
    pair.introduce_first({{kVersionTag, "earlier"}});
    ASSERT_FALSE(pair.agree_on_tags());
    pair.run(200, 10);
    EXPECT_NE(pair.session(), nullptr);
    EXPECT_TRUE(pair.agree_on_tags());
}

TEST(fabric_links, the_link_outlasts_a_corrupt_byte_anywhere_in_a_keepalive) {
    FabricPair pair({}, {});
    pair.introduce_first();
    pair.run(200, 10);
    for (std::size_t at = 0, size = 1; at < size; ++at) {
        FabricDatagrams sent = pair.run(12, 50);  // a corrupt nonce replaces the link
        std::erase_if(sent, [](const auto& each) { return each.second[0] != kFabricKindOpen; });
        ASSERT_FALSE(sent.empty()) << at;
        auto& corrupt = sent.back().second;
        size = corrupt.size();
        corrupt[at] ^= 0x10;
        pair.second().receive_from_fabric(corrupt);
        pair.run(12, 50);
        ASSERT_NE(pair.session(), nullptr) << at;
        ASSERT_TRUE(pair.agree_on_tags()) << at;
    }
}

// Without a keyring, corrupt copies reach the parsers of segments and introductions.
TEST(fabric_links, corrupt_datagrams_add_no_router_and_the_link_recovers) {
    for (unsigned seed = 0; seed < 4; ++seed) {
        std::mt19937 random(seed);
        FabricPair pair({}, {});
        pair.introduce_first();
        pair.run(90, 10);
        ASSERT_NE(pair.session(), nullptr);
        for (unsigned turn = 0; turn < 100; ++turn) {
            for (const auto& [to, datagram] : pair.run(1, 100)) {
                for (unsigned copy = 0; copy < 32; ++copy) {
                    auto corrupt = datagram;
                    const std::size_t at = random() % corrupt.size();
                    corrupt[at] = static_cast<std::uint8_t>(random());
                    pair.second().receive_from_fabric(corrupt);
                    pair.second().receive_from_fabric(std::span(datagram).first(at));
                }
            }
        }
        pair.run(2'000, 50);
        EXPECT_NE(pair.session(), nullptr) << seed;
        EXPECT_TRUE(pair.agree_on_tags()) << seed;
        EXPECT_EQ(pair.second().routers().size(), 1U) << seed;
    }
}

}  // namespace
}  // namespace posthaste::controlplane
