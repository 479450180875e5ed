// SPDX-License-Identifier: BSD-3-Clause
// The keys and types of every answer are a contract: tests/golden/admin_COMMAND.json. The answers
// come from whole routers. A file has the types of values and not the values, so nothing in it
// depends on time, memory or the machine.
//
// POSTHASTE_WRITE_GOLDEN=1 writes the files anew; a difference is to be reviewed as a change of
// the contract.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <map>
#include <string>

#include "controlplane/cluster/cluster_module.h"
#include "controlplane/identity/identity_module.h"
#include "controlplane/router_catalog.h"
#include "controlplane/routes/lookup_module.h"
#include "tests/support/eal_fixture.h"
#include "tests/support/eal_lcores.h"
#include "tests/support/json_shape.h"
#include "tests/support/live_router.h"
#include "tests/support/numbered_id.h"
#include "tests/support/store_damage.h"

namespace posthaste::controlplane {
namespace {

using test::LiveRouter;

const bool kArguments =
    support::eal_argument("-m256") && support::eal_argument(support::lcores_argument(2));

// Agent 1 has registered, the ini file has agents 2 and 3 and the route.
#define AGENT_1 "a6e40000-0000-4000-8000-000000000001"
#define AGENT_2 "00000000-0000-4000-8000-000000000002"
#define AGENT_3 "00000000-0000-4000-8000-000000000003"
#define ROUTED "00000000-0000-4000-8000-00000000ff00"
#define MOVED "10000000-0000-4000-8000-000001000000"
#define UNKNOWN "00000000-0000-4000-8000-00000000beef"

// Later commands change what earlier ones show. Together, the answers of a command have each value
// that may be null both as null and not, as far as routers without neighbours can show it.
constexpr const char* kInCluster[] = {
    "help",
    "tree",
    "backup",
    "capture",
    "trace",
    "lookup " AGENT_1,
    "lookup " ROUTED,
    "lookup " UNKNOWN,
    "policy explain billing " AGENT_2,
    "policy explain " AGENT_2 " " ROUTED " 70617373 --capability vision/ocr",
    "policy test 70617373206669727374",
    "policy test 70617373206669727374 --port edge0 --capability vision/ocr",
    "route add " UNKNOWN " r2 --seconds 30",
    "route add " UNKNOWN " r2",
    "route add " UNKNOWN " r2 --seconds 30",
    "show agent " AGENT_1,
    "show agent " AGENT_2,
    "show agent " AGENT_3,
    "show access",
    "show agents",
    "show agents --limit 1",
    "show capabilities",
    "show capabilities --limit 1",
    "show capability vision/ocr --all",
    "show capability vision/ocr --limit 1",
    "show config",
    "show discovery",
    "show drops --all",
    "show fast-path",
    "show foreign-offers",
    "show lcores",
    "show limits",
    "show lookup",
    "show memory",
    "show neighbours",
    "show neighbours --limit 1",
    "show paths",
    "show policies",
    "show policy secrets",
    "show policy copies --limit 1",
    "show ports",
    "show rate-limits",
    "show bonds",
    "show refusals",
    "show routers",
    "show routes",
    "show routes --limit 1",
    "show routes --router r2 --port fabric0",
    "route remove " UNKNOWN,
    "show service-addresses",
    "show shared-addresses",
    "show cycles",
    "show stages",
    "show store",
    "show top",
    "show version",
    "top",
    "tenant",
    "agent owner " AGENT_1,
    "agent owner " MOVED,
    "agent release " AGENT_1,
    "check",
    "show log",
    "show metrics",
    "clear counters",
    "events --count 1",
    "events --count 1 --topic routes",
    "cluster check",
    "show rate-history",
    "show claims " AGENT_1,
    "show claims " MOVED,
    "show conflicts",
    "show gossip",
    "show peers",
    "show peers --limit 1",
    "show topology",
    "show versions",
    "show versions --limit 1",
    "drain --wait 1",
    "undrain",
    "cluster keys list",
    "cluster keys install AgICAgICAgICAgICAgICAg==",
    "cluster keys remove AgICAgICAgICAgICAgICAg==",
    "cluster keys use bGxsbGxsbGxsbGxsbGxsbA==",
    "cluster join 10.9.0.7",
    "handover",
    "cluster leave",
    "cluster force-leave west-2 --prune",
};
constexpr const char* kAlone[] = {
    "show rates --seconds 60",
    "show agents --name WORKER",
    "show rekey",
    "rekey",
    "show lcores",
    "show lookup",
    "show policies",
    "show stages",
    "show top",
    "agent add " UNKNOWN " --port edge0 --address 10.0.0.5",
    "agent drain " UNKNOWN,
    "agent undrain " UNKNOWN,
    "agent remove " UNKNOWN,
    "agent remove --port edge0",
    "router withdraw r2",
    "router restore r2",
    "reload",
};

using Shapes = std::map<std::string, Json>;  // by command

void add_answer(Shapes& shapes, LiveRouter& router, const std::string& line) {
    const Outcome outcome = router.answer(line);
    ASSERT_TRUE(outcome.has_value()) << line << ": " << outcome.error().message;
    const auto named = [&line](const Command& command) {
        return (line + ' ').starts_with(std::string(command.path) + ' ');
    };
    std::string command(std::ranges::find_if(commands(), named)->path);
    std::ranges::replace(command, ' ', '_');
    const Json shape = test::shape_of(*outcome);
    const auto [known, is_new] = shapes.emplace(command, shape);
    if (!is_new) {
        known->second = test::merge_shapes(known->second, shape);
    }
}

// Damage in the copy of the peer's claims, two claims for an agent, an agent that moved too often,
// a name that two members have, bytes that are no message, and a refused agent.
void make_trouble(LiveRouter& router) {
    controlplane::Cluster& cluster = router.module<ClusterModule>().cluster();
    gossip::claims::RoutePlane& routes = cluster.routes();
    const gossip::claims::RouterId peer = cluster.routers().front().id;
    const routing::AgentId agent = support::numbered_id(LiveRouter::kPeersAgent);
    gossip::claims::StoreDamage::change_fingerprint(routes, peer);
    const std::uint64_t now_ms = cluster.claims_ms(router.now_ms());
    for (unsigned move = 0; move <= gossip::claims::MoveLimits{}.moves_max; ++move) {
        static_cast<void>(routes.own().attach(agent, {}, now_ms));
        routes.own().detach(agent, now_ms);
    }
    static_cast<void>(routes.connect(99, false, std::nullopt, now_ms));
    routes.receive(99, std::vector<std::uint8_t>(64, 0xee), now_ms);
    ClusterCommands& commands = router.module<ClusterModule>().commands();
    commands.note({.kind = gossip::claims::EventKind::conflict, .router = peer, .agent = agent});
    gossip::membership::MemberEvent same_name;
    same_name.kind = gossip::membership::MemberEventKind::name_conflict;
    same_name.member.name = "west-2";
    commands.note(same_name);
    commands.note({.kind = gossip::claims::EventKind::inconsistent, .router = peer, .number = 3});
    router.module<IdentityModule>().authenticator().refusals().note(
        {.agent = agent,
         .from = {.ip = *routing::IpAddress::from_text("10.0.0.7"), .port = 0},
         .at_ms = router.now_ms()});
}

// Top talkers are forgotten within seconds, so they get new samples. The worker is idle.
void add_top_talkers(Shapes& shapes, LiveRouter& router) {
    for (const char* const text : {AGENT_2, ROUTED}) {
        const routing::AgentId agent = *routing::AgentId::from_text(text);
        const dataplane::RouteUse use{
            .agent_slot = router.module<Tables>().fib().find(agent)->agent_slot,
            .frames = 1,
            .is_extra = true,
            .id = agent};
        ASSERT_TRUE(router.module<Workers>()[0].sample_ring().push(use));
    }
    router.turn();
    add_answer(shapes, router, "top");
    add_answer(shapes, router, "show top");
}

std::string golden_path(std::string command) {
    const char* const folder = std::getenv("POSTHASTE_GOLDEN");
    std::ranges::replace(command, ' ', '_');
    return std::string(folder == nullptr ? "tests/golden" : folder) + "/admin_" + command + ".json";
}

// Neighbours, members, leases and top talkers expire on the router's clock, and change the answers.
TEST(admin_golden, every_command_has_the_keys_and_types_of_its_file_if_asked_in_time) {
    Shapes shapes;
    {
        LiveRouter router(LiveRouter::Kind::in_cluster);
        add_answer(shapes, router, "show routers");  // before r2 fails to answer ARP
        make_trouble(router);
        // The router scans its agents for advice in slices, one with each check.
        EXPECT_TRUE(
            router.turn_until([&router] { return !router.answer("check")->at("advice").empty(); }));
        add_answer(shapes, router, "cluster check");
        router.keep_changing();
        for (const char* const line : kInCluster) {
            add_answer(shapes, router, line);
        }
    }
    LiveRouter router(LiveRouter::Kind::alone);
    const std::string late =
        "regex_patterns = no\n\n[policy late]\naction = drop\nrules = /nowhere";
    router.change_ini("regex_patterns = yes", late);
    EXPECT_FALSE(router.answer("reload").has_value()) << "its rules do not exist";
    add_answer(shapes, router, "show policies");
    router.change_ini(late, "regex_patterns = no");
    for (const char* const line : kAlone) {
        add_answer(shapes, router, line);
    }
    EXPECT_TRUE(router.turn_until([&router] {
        return router.module<LookupModule>().fib_maintenance().rekeying().state() ==
               Rekeying::State::done;
    }));
    add_answer(shapes, router, "show rekey");
    add_top_talkers(shapes, router);
    EXPECT_EQ(shapes.size(), commands().size()) << "add the new command to kInCluster or kAlone";
    for (const auto& [command, shape] : shapes) {
        const std::string path = golden_path(command);
        if (std::getenv("POSTHASTE_WRITE_GOLDEN") != nullptr) {
            std::ofstream(path) << shape.dump(2) << '\n';
        }
        std::ifstream file(path);
        ASSERT_TRUE(file.is_open()) << path << " is missing; POSTHASTE_WRITE_GOLDEN=1 writes it";
        const Json expected = Json::parse(file, nullptr, false);
        EXPECT_EQ(shape, expected) << path << " is\n"
                                   << expected.dump(2) << "\nnot\n"
                                   << shape.dump(2);
    }
}

TEST(admin_golden, every_command_has_a_file) {
    for (const Command& command : commands()) {
        const std::string path = golden_path(std::string(command.path));
        EXPECT_TRUE(std::ifstream(path).is_open())
            << path << " is missing; add the command to kInCluster or kAlone";
    }
}

TEST(admin_golden, answers_without_a_timer_have_only_keys_and_types_of_their_files) {
    Shapes shapes;
    LiveRouter router(LiveRouter::Kind::alone);
    for (const char* const line : {"help",
                                   "tree",
                                   "show version",
                                   "show agents --name WORKER",
                                   "show policies",
                                   "agent add " UNKNOWN " --port edge0 --address 10.0.0.5",
                                   "agent drain " UNKNOWN,
                                   "agent undrain " UNKNOWN,
                                   "agent remove " UNKNOWN,
                                   "router withdraw r2",
                                   "router restore r2",
                                   "reload"}) {
        add_answer(shapes, router, line);
    }
    for (const auto& [command, shape] : shapes) {
        std::ifstream file(golden_path(command));
        const Json expected = Json::parse(file, nullptr, false);
        EXPECT_EQ(test::merge_shapes(expected, shape).dump(), expected.dump()) << command;
    }
}

TEST(catalog, no_two_modules_have_the_same_command_or_metric) {
    EXPECT_EQ(std::ranges::adjacent_find(commands(), {}, &Command::path), commands().end());
    for (const Metric& metric : catalog().metrics()) {
        EXPECT_EQ(std::ranges::count(catalog().metrics(), metric.name, &Metric::name), 1)
            << metric.name;
    }
}

TEST(operations, an_agent_is_added_with_everything_the_options_say) {
    LiveRouter router(LiveRouter::Kind::alone);
    ASSERT_TRUE(router.answer("agent add " UNKNOWN
                              " --port=edge0 --address [2001:db8::7]:5000 --mac 02:00:00:00:00:77 "
                              "--name seven --capability x/y --capability z"));
    const Json shown = router.answer("show agent " UNKNOWN).value();
    EXPECT_EQ(shown["port"], "edge0");
    EXPECT_EQ(shown["address"], "2001:db8::7");
    EXPECT_EQ(shown["udp_port"], 5000);
    EXPECT_EQ(shown["mac"], "02:00:00:00:00:77");
    EXPECT_EQ(shown["name"], "seven");
    EXPECT_EQ(shown["capabilities"], (Json{"x/y", "z"}));
}

TEST(operations, a_route_with_another_lifetime_has_changed) {
    LiveRouter router(LiveRouter::Kind::alone);
    const auto outcome = [&router](const char* line) {
        return router.answer(line).value()["outcome"];
    };
    EXPECT_EQ(outcome("route add " UNKNOWN " r2 --seconds 30"), "added");
    EXPECT_EQ(outcome("route add " UNKNOWN " r2"), "changed");
    EXPECT_EQ(outcome("route add " UNKNOWN " r2"), "unchanged");
    EXPECT_EQ(outcome("route add " UNKNOWN " r3"), "changed");
}

TEST(operations, a_reload_whose_last_agent_finds_no_room_changes_nothing) {
    LiveRouter router(LiveRouter::Kind::alone);
    const auto shown = [&router] {
        return Json{router.answer("show config").value(),
                    router.answer("show routes").value(),
                    router.answer("show agent " AGENT_2).value()["capabilities"]};
    };
    const Json before = shown();
    router.change_ini("[port edge0]",
                      "[capabilities]\nproviders_max = 4\n\n[neighbours]\nretry_ms = 777\n\n"
                      "[agent " UNKNOWN
                      "]\nport = edge1\naddress = 10.0.1.9\n"
                      "capabilities = a, b, c, d, e, f\n\n[port edge0]");
    const Outcome refused = router.answer("reload");
    ASSERT_FALSE(refused.has_value()) << refused->dump();
    EXPECT_EQ(refused.error().code, code::full);
    EXPECT_TRUE(refused.error().message.starts_with("[agent " UNKNOWN "]: "));
    EXPECT_TRUE(refused.error().message.ends_with("; nothing was changed"));
    EXPECT_EQ(shown(), before);
    EXPECT_FALSE(router.answer("show agent " UNKNOWN).has_value());
}

TEST(operations, a_reload_is_undone_if_added_agents_have_taken_the_room) {
    LiveRouter router(LiveRouter::Kind::alone);
    ASSERT_TRUE(router.answer(
        "agent add " UNKNOWN
        " --port edge0 --address 10.0.0.7 --capability a --capability b --capability c"));
    const Json before = router.answer("show config").value();
    router.change_ini("[port edge0]", "[capabilities]\nproviders_max = 5\n\n[port edge0]");
    router.change_ini("address = 10.0.1.3", "address = 10.0.1.3\ncapabilities = d");
    const Outcome refused = router.answer("reload");
    ASSERT_FALSE(refused.has_value()) << refused->dump();
    EXPECT_TRUE(refused.error().message.starts_with("[agent " AGENT_3 "]: "));
    EXPECT_EQ(router.answer("show config").value(), before);
    EXPECT_TRUE(router.answer("agent add " MOVED " --port edge0 --address 10.0.0.8 --capability e"))
        << "the limit of before holds again";
}

TEST(operations, a_reload_refuses_limits_with_which_a_start_would_fail) {
    for (const char* const limit :
         {"agents_per_port_max = 1", "[capabilities]\nproviders_max = 1"}) {
        LiveRouter router(LiveRouter::Kind::alone);
        router.change_ini("[store]", std::string(limit) + "\n[store]");
        const Outcome refused = router.answer("reload");
        ASSERT_FALSE(refused.has_value()) << limit;
        EXPECT_EQ(refused.error().code, code::full) << refused.error().message;
    }
}

TEST(operations, without_a_cluster_its_commands_say_so) {
    LiveRouter router(LiveRouter::Kind::alone);
    for (const char* const line : {"show peers", "cluster check", "cluster keys list"}) {
        EXPECT_EQ(router.answer(line).error().message,
                  "this router is not in a cluster ([cluster] address)");
    }
}

}  // namespace
}  // namespace posthaste::controlplane
