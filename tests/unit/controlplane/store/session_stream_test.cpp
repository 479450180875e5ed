// SPDX-License-Identifier: BSD-3-Clause
// Sessions as bytes, and the feed that a running router makes of them.
#include "controlplane/store/session_stream.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

#include "controlplane/handover/session_feed.h"
#include "tests/support/hash_key.h"
#include "tests/unit/controlplane/store/stored_agents.h"

namespace posthaste::controlplane {
namespace {

class session_stream : public ::testing::Test {
  protected:
    void add(StoredAgent agent) { EXPECT_EQ(restore(rib_, agent, ports_, 0), Restored::added); }

    void remove(unsigned number) {
        EXPECT_TRUE(rib_.deregister_agent(support::numbered_id(number), nullptr));
    }

    // False: the reader has found an error.
    bool read(std::string_view bytes) {
        reader_.add(bytes);
        for (;;) {
            const auto next = reader_.next();
            const std::optional<SessionItem> item = next.value_or(std::nullopt);
            if (!item) {
                return next.has_value();
            }
            const routing::AgentId agent = reader_.agent().agent;
            items_[*item].insert(agent);
            if (item == SessionItem::session) {
                got_[agent] = reader_.agent();
            } else if (item == SessionItem::gone) {
                got_.erase(agent);
            }
        }
    }

    [[nodiscard]] std::map<routing::AgentId, StoredAgent> held() const {
        std::map<routing::AgentId, StoredAgent> all;
        for (const auto& [agent, session] : rib_.agents()) {
            all[agent] = stored_from(rib_, session, ports_);
        }
        return all;
    }

    void put(SessionWriter& writer, unsigned number) {
        writer.put(*rib_.find_agent(support::numbered_id(number)), ports_);
    }

    static StoredAgent offering(unsigned number, const std::string& name) {
        StoredAgent agent = stored_agent(number);
        agent.offers = {{.priority = 7, .weight = 9, .text = name}};
        return agent;
    }

    std::vector<SavedPort> ports_ = {{.name = "edge"}};
    routing::Rib rib_{{.routes_max = 20'000}, support::hash_key(1)};
    SessionReader reader_;
    std::map<routing::AgentId, StoredAgent> got_;
    std::map<SessionItem, std::set<routing::AgentId>> items_;
};

TEST_F(session_stream, has_every_field_and_may_be_cut_anywhere) {
    StoredAgent full = offering(1, "mail/sort");
    full.ip = *routing::IpAddress::from_text("fd00::7");
    full.state = routing::AgentState::draining;
    full.multi = true;
    full.epoch = 3;
    full.moves = 4;
    full.since = 1ULL << 40;
    full.name = std::string(routing::kAgentNameMax, 'n');
    full.owner.bytes.fill(5);
    full.tenant = 6;
    full.secret = 7;
    add(full);
    add(stored_agent(2));
    SessionWriter writer(rib_);
    put(writer, 1);
    put(writer, 2);
    for (const char byte : writer.take()) {
        ASSERT_TRUE(read({&byte, 1}));
    }
    EXPECT_EQ(got_.at(full.agent), full);
    EXPECT_EQ(got_, held());
}

TEST_F(session_stream, follows_a_number_that_goes_to_another_name) {
    SessionWriter writer(rib_);
    add(offering(1, "first"));
    put(writer, 1);
    const std::uint32_t number = rib_.names().find(routing::OfferKind::name, "first");
    remove(1);
    ASSERT_TRUE(rib_.names().free(number));
    add(offering(1, "second"));
    ASSERT_EQ(rib_.names().find(routing::OfferKind::name, "second"), number);
    put(writer, 1);
    ASSERT_TRUE(read(writer.take()));
    EXPECT_EQ(got_, held());
}

TEST_F(session_stream, gives_no_session_if_any_byte_is_damaged) {
    add(offering(1, "mail/sort"));
    SessionWriter writer(rib_);
    put(writer, 1);
    const std::string whole = writer.take();
    for (std::size_t i = 0; i < whole.size(); ++i) {
        std::string damaged = whole;
        damaged[i] = static_cast<char>(damaged[i] ^ 0x10);
        reader_ = {};
        static_cast<void>(read(damaged));
        EXPECT_TRUE(got_.empty()) << i;
    }
}

TEST_F(session_stream, skips_items_of_later_releases) {
    add(stored_agent(1));
    SessionWriter writer(rib_);
    writer.put(static_cast<SessionItem>(200), support::numbered_id(9));
    put(writer, 1);
    ASSERT_TRUE(read(writer.take()));
    EXPECT_EQ(items_.size(), 1U);
    EXPECT_EQ(got_, held());
}

TEST_F(session_stream, of_a_feed_ends_with_the_agents_of_a_rib_that_grows_meanwhile) {
    unsigned count = 0;
    for (; count < 3'000; ++count) {
        add(offering(count, "name/" + std::to_string(count % 10)));
    }
    SessionFeed feed(rib_, {"/store.db", 5});
    feed.begin();
    const std::size_t buckets = rib_.agents().bucket_count();
    for (unsigned slice = 0; slice < 3; ++slice) {
        const std::string bytes = feed.next(ports_);
        EXPECT_LT(bytes.size(), 2 * SessionFeed::kSliceBytes);
        ASSERT_TRUE(read(bytes));
        remove(slice);
        feed.note_changed(support::numbered_id(slice));
        for (const unsigned end = count + 2'000; count < end; ++count) {
            add(stored_agent(count));
            feed.note_changed(support::numbered_id(count));
        }
    }
    EXPECT_GT(rib_.agents().bucket_count(), buckets);
    while (feed.has_more()) {
        ASSERT_TRUE(read(feed.next(ports_)));
    }
    EXPECT_TRUE(got_ == held());
    EXPECT_EQ(reader_.store().path, "/store.db");
    EXPECT_EQ(reader_.store().generation, 5U);
    EXPECT_EQ(items_.count(SessionItem::all_sent), 1U);
    EXPECT_EQ(items_.count(SessionItem::unsaved), 0U);
}

TEST_F(session_stream, of_a_closed_feed_names_all_that_the_store_may_lack) {
    using support::numbered_id;
    SessionFeed feed(rib_, {});
    feed.begin();
    feed.close({.awaited = {numbered_id(1)}, .deferred = {numbered_id(2)}});
    add(stored_agent(3));
    feed.note_changed(numbered_id(3));
    while (feed.has_more()) {
        ASSERT_TRUE(read(feed.next(ports_)));
    }
    EXPECT_EQ(items_[SessionItem::unsaved], (std::set{numbered_id(1), numbered_id(3)}));
    EXPECT_EQ(items_[SessionItem::deferred], std::set{numbered_id(2)});
}

}  // namespace
}  // namespace posthaste::controlplane
