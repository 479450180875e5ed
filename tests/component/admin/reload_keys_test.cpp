// SPDX-License-Identifier: BSD-3-Clause
// Goal: for each reloadable key, a reload is refused or leaves the router as a start with that file
// would. Method: whole routers. One reloads each changed file, others start with it. The test
// compares the copies of the settings that their parts keep, so it reads private members.
#include <gtest/gtest.h>
#include <rte_mempool.h>

#include <filesystem>
#include <fstream>
#include <map>
#include <set>
#include <string>

#include "controlplane/agents/stats_module.h"
#include "controlplane/cluster/cluster_module.h"
#include "controlplane/cluster/transport.h"
#include "controlplane/config/config_table.h"
#include "controlplane/identity/secret_files.h"
#include "controlplane/reload/reload_module.h"
#include "controlplane/routes/lookup_module.h"
#include "controlplane/shared_address/shared_address_module.h"
#include "gossip/membership/membership_state.h"
#include "tests/support/eal_fixture.h"
#include "tests/support/eal_lcores.h"
#include "tests/support/live_router.h"

namespace posthaste::controlplane {
namespace {

using test::LiveRouter;

const bool kReloadArguments =
    support::eal_argument("-m256") && support::eal_argument(support::lcores_argument(2));

#define AGENT_ID "00000000-0000-4000-8000-000000000002"
#define ROUTED_ID "00000000-0000-4000-8000-00000000ff00"

using Keys = std::map<std::string, std::string>;  // an empty value is left out; DIR is a folder
using Ini = std::map<std::string, Keys>;          // by header

// A key is changed in the first section of its kind.
const Ini kBase = {
    {"eal", {{"hugepages", "no"}}},
    {"dataplane",
     {{"idle_sleep_us", "1000"}, {"rx_descriptors", "256"}, {"tx_descriptors", "256"}}},
    {"agents", {{"agents_max", "1000"}}},
    {"cluster", {{"address", "10.9.0.1"}, {"keyring", "off"}}},
    {"port edge0",
     {{"device", "net_null0,no-rx=1"},
      {"addresses", "10.0.0.1/24, 2001:db8::1/64"},
      {"identity", "open"},
      {"shared_address", "10.0.0.100"},
      {"shared_address_interval_ms", "100"}}},
    {"port edge1",
     {{"device", "net_null1,no-rx=1"}, {"addresses", "10.0.1.1/24"}, {"identity", "open"}}},
    {"port fabric0",
     {{"device", "net_null2,no-rx=1"}, {"role", "fabric"}, {"addresses", "172.16.0.1/24"}}},
    {"port fabric1",
     {{"device", "net_null3,no-rx=1"},
      {"role", "fabric"},
      {"addresses", "172.16.1.1/24"},
      {"gateway", "172.16.1.254"}}},
    {"router r2", {{"address", "172.16.0.2"}}},
    {"router r3", {{"address", "172.16.0.3"}}},
    {"route " ROUTED_ID, {{"router", "r2"}}},
    {"agent " AGENT_ID, {{"port", "edge0"}, {"address", "10.0.0.2"}}},
    {"policy words", {{"expression", "first"}, {"action", "count"}}},
    {"tenant billing",
     {{"secret_file", "DIR/secret1"}, {"accept_from", "@anyone"}, {"exclusive", "no"}}},
};

struct Change {
    std::string value;
    Keys with{};           // other keys of the section that must change, too
    std::string header{};  // if it is not the first section of the kind
};

// By "SECTION KEY".
const std::map<std::string, Change> kChanges = {
    {"system log_level", {"error"}},
    {"system drain_ms", {"777"}},
    {"system ignore_advice", {"settings_differ"}},
    {"agents agents_per_port_max", {"77"}},
    {"agents reserve_percent", {"50"}},
    {"agents capabilities_max", {"7"}},
    {"agents lease_default_ms", {"7777"}},
    {"agents lease_min_ms", {"777"}},
    {"agents lease_max_ms", {"777777"}},
    {"agents registrations_per_second", {"777"}},
    {"agents heartbeats_per_second", {"777"}},
    {"agents owner_hold_ms", {"777"}},
    {"lookup local_ttl_ms", {"7777"}},
    {"lookup remote_ttl_ms", {"7777"}},
    {"lookup negative_ttl_ms", {"0"}},
    {"capabilities providers_max", {"777"}},
    {"capabilities negative_ttl_ms", {"777"}},
    {"capabilities database_mb", {"7"}},
    {"capabilities publish_ms", {"77"}},
    {"capabilities local_first", {"yes"}},
    {"capabilities fan_out_max", {"7"}},
    {"capabilities metrics_names", {"vision/ocr"}},
    {"capabilities metrics_names_max", {"7"}},
    {"policies database_mb", {"7"}},
    {"policies messages_mb", {"7"}},
    {"neighbours neighbours_max", {"777"}},
    {"neighbours held_per_neighbour", {"7"}},
    {"neighbours held_max", {"77"}},
    {"neighbours hold_ms", {"777"}},
    {"neighbours retry_ms", {"777"}},
    {"neighbours retries", {"7"}},
    {"neighbours reachable_ms", {"7777"}},
    {"neighbours stale_ms", {"777777"}},
    {"cluster seeds", {"10.9.0.2"}},
    {"cluster max_version_drift", {"777"}},
    {"cluster push_ms", {"777"}},
    {"cluster digest_ms", {"777"}},
    {"cluster forget_ms", {"777777"}},
    {"http allow_from", {"10.9.0.0/24"}},
    {"port addresses", {"10.0.0.7/24"}},
    {"port gateway", {"10.0.0.254"}},
    {"port gateway6", {"2001:db8::fe"}},
    {"port routes", {"192.0.2.0/24 via 10.0.0.253 10.0.0.254"}},
    {"port verify_checksum", {"no"}},
    {"port reset_on_stall", {"no"}},
    {"port source_check", {"off"}},
    {"port identity", {"key"}},
    {"port require_cookie", {"yes"}},
    {"port keyless_moves", {"yes"}},
    {"port error_rate", {"777"}},
    {"port agent_messages_per_second", {"777"}},
    {"port agent_bytes_per_second", {"777"}},
    {"port enforce", {"no", {{"agent_bytes_per_second", "777"}}}},
    {"port regex_patterns", {"yes"}},
    {"port shared_address_priority", {"77"}},
    {"port shared_address_interval_ms", {"70"}},
    {"port shared_address_preempt", {"no"}},
    {"port shared_address_pseudo_header", {"no"}},
    {"port path_timeout_ms", {"7777", {}, "port fabric0"}},
    {"router address", {"172.16.0.7"}},
    {"router port", {"fabric1"}},
    {"router udp_port", {"7777"}},
    {"router second_address", {"172.16.1.2"}},
    {"router more_addresses", {"172.16.1.2, 172.16.1.3"}},
    {"route router", {"r3"}},
    {"route capabilities", {"vision/ocr"}},
    {"agent port", {"edge1", {{"address", "10.0.1.2"}}}},
    {"agent address", {"10.0.0.7"}},
    {"agent udp_port", {"7777"}},
    {"agent mac", {"02:00:00:00:00:77"}},
    {"agent name", {"seven"}},
    {"agent capabilities", {"vision/ocr"}},
    {"policy expression", {"second"}},
    {"policy rules", {"DIR/words.rules", {{"expression", ""}}}},
    {"policy flags", {"caseless"}},
    {"policy ports", {"edge1"}},
    {"policy capability", {"vision/ocr"}},
    {"policy direction", {"out"}},
    {"policy depth", {"77"}},
    {"policy message_depth", {"77"}},
    {"policy enforce", {"no"}},
    {"policy action", {"drop"}},
    {"policy mirror_port", {"edge1", {{"action", "mirror"}}}},
    {"policy redirect", {"scanner/words", {{"action", "redirect"}}}},
    {"policy priority", {"77"}},
    {"tenant secret_file", {"DIR/secret2"}},
    {"tenant ids", {"b111*"}},
    {"tenant capabilities", {"billing/*"}},
    {"tenant ports", {"edge1"}},
    {"tenant agents_max", {"77"}},
    {"tenant agent_messages_per_second", {"777"}},
    {"tenant agent_bytes_per_second", {"777"}},
    {"tenant priority_max", {"normal"}},
    {"tenant messages_per_second", {"777"}},
    {"tenant bytes_per_second", {"777"}},
    {"tenant accept_from", {"billing"}},
    {"tenant exclusive", {"yes", {{"capabilities", "billing/*"}}}},
    {"tenant enforce", {"no", {{"accept_from", "billing"}}}},
};

// No part keeps a copy of these. They are read from the running configuration at each use.
const std::set<std::string> kNotCopied = {"system drain_ms",
                                          "system ignore_advice",
                                          "agents owner_hold_ms",
                                          "http allow_from",
                                          "port keyless_moves",
                                          "port reset_on_stall"};

Json of(const routing::FairShares& shares) {
    return {shares.places_, shares.part_, shares.others_};
}

Json of(const routing::SharedRate& rate) {
    return {rate.part_, rate.common_.rate_};
}

Json of(const HoldLimits& limits) {
    return {limits.per_neighbour, limits.total, limits.hold_ms};
}

Json agent_settings(LiveRouter& router) {
    const routing::RibLimits& rib = router.module<Tables>().rib().limits_;
    auto& agents = router.module<AgentsModule>();
    const routing::PatternDirectory& patterns = agents.patterns().directory();
    Json all = {{"rib",
                 {rib.agents_per_port_max,
                  rib.capabilities_max,
                  rib.providers_max,
                  rib.lease_min_ms,
                  rib.lease_max_ms,
                  rib.lease_default_ms,
                  rib.heartbeats_per_second,
                  rib.sharing.reserve_percent}},
                {"requests", of(agents.registrar().requests_)},
                {"regexes", agents.registrar().regexes_},
                {"publish_ms", agents.capabilities().index().options_.publish_ms},
                {"patterns",
                 {patterns.table().options_.bytes_max,
                  patterns.table().options_.coalesce_ms,
                  patterns.names().options_.unmatched_ttl_ms,
                  of(agents.patterns().waiting_ports_)}},
                {"answers", of(router.module<StoreModule>().pending_acks_.ports_)}};
    const ExportedNames& names = router.module<StatsModule>().names();
    all["metrics_names"] = {names.table().size(), names.quotas_.places()};
    for (const routing::FairRate& errors : agents.registrar().errors_) {
        all["errors"].push_back(errors.rate());
    }
    for (const auto& port : router.module<IdentityModule>().authenticator().rules_.ports) {
        all["identity"].push_back({static_cast<int>(port.first), port.second});
    }
    return all;
}

Json network_settings(LiveRouter& router) {
    const Neighbours& neighbours = router.module<NeighboursModule>().neighbours();
    const NeighboursConfig& limits = neighbours.limits_;
    const SharedAddresses& shared = router.module<SharedAddressModule>().families_[0];
    const VirtualRouterOptions& vrrp = shared.virtual_router(0)->options();
    Json all = {{"neighbours",
                 {limits.neighbours_max,
                  limits.retry_ms,
                  limits.retries,
                  limits.reachable_ms,
                  limits.stale_ms}},
                {"held",
                 {of(neighbours.holds_.limits_),
                  of(router.module<LookupModule>().route_waits_.limits_),
                  of(router.module<FrameIo>().held_)}},
                {"vrrp", {vrrp.priority, vrrp.interval_ms, vrrp.preempt, vrrp.own.to_text()}},
                {"pseudo_header", shared.ports_[0].pseudo_header}};
    for (const auto& port : neighbours.ports_) {
        all["links"].push_back({port.settings.addresses.front().to_text(),
                                port.settings.gateway.has_value(),
                                port.settings.gateway6.has_value(),
                                port.settings.routes.size()});
    }
    std::multiset<std::uint32_t> timeouts;
    for (const auto& path : router.module<PathsModule>().path_tests().paths_) {
        timeouts.insert(path.second.path.timeout_ms);
    }
    all["paths"] = timeouts;
    return all;
}

Json worker_settings(LiveRouter& router) {
    const dataplane::ForwardingState& state = router.module<Publisher>().state();
    const dataplane::Worker& worker = router.module<Workers>()[0];
    const routing::CacheLifetimes& lifetimes =
        router.module<LookupModule>().fib_maintenance().admission().lifetimes_;
    Json all = {
        {"state", {state.local_first, state.fan_out_max, state.priority_caps.lowest()}},
        {"ttls", {lifetimes.local_ms, lifetimes.remote_ms, worker.negatives_.ttl_ms_.load()}}};
    for (const dataplane::PortView& port : state.ports) {
        // The port's own address is the last. The shared one precedes it once the router is master.
        all["ports"].push_back({port.rules.ipv4.at(port.rules.ipv4_count - 1U).to_text(),
                                port.rules.ipv6_count,
                                port.rules.verify_checksum,
                                static_cast<int>(port.source_check),
                                port.error_rate,
                                port.wants_keys});
    }
    for (const routing::Policy& policy : state.policies->policies()) {
        all["caseless"].push_back(policy.rules.front().expression.flags !=
                                  routing::ExpressionFlags{});
    }
    return all;
}

Json cluster_settings(LiveRouter& router) {
    const auto& transport = *router.module<ClusterModule>().cluster().transport_;
    const gossip::claims::PlaneOptions& plane = transport.plane.state_.options;
    const gossip::membership::MembershipOptions& members = transport.membership.state_->options();
    return {{"plane", {plane.push_ms, plane.digest_ms, plane.max_version_drift}},
            {"members", {members.reap_ms, members.seeds.size(), transport.seeds.size()}},
            {"discovery", of(router.module<LookupModule>().fib_maintenance().discovery().rate_)}};
}

// An answer, without the values that depend on time, history or line numbers.
Json lasting(Json answer) {
    if (answer.is_object()) {
        for (const char* const key : {"registered_ms",
                                      "compile_ms",
                                      "where",
                                      "moves",
                                      "stability",
                                      "epoch",
                                      "path",
                                      "second_path",
                                      "on_second_path",
                                      "reached",
                                      "path_mtu",
                                      "paths_in_use",
                                      "in_use",
                                      "scratch_bytes"}) {
            answer.erase(key);
        }
    }
    if (answer.is_structured()) {
        for (Json& value : answer) {
            value = lasting(value);
        }
    }
    return answer;
}

Json settings_of(LiveRouter& router) {
    router.turn();
    EXPECT_TRUE(router.turn_until([&router] { return !router.module<Publisher>().is_stale(); }));
    Json all = {{"log", static_cast<int>(log_level())},
                {"agents", agent_settings(router)},
                {"network", network_settings(router)},
                {"workers", worker_settings(router)},
                {"cluster", cluster_settings(router)},
                {"access", router.answer("show access").value()},
                {"providers", router.module<Tables>().rib().offers_held()}};
    for (const char* const command : {"show routers",
                                      "show routes",
                                      "show agent " AGENT_ID,
                                      "show policies",
                                      "show policy words",
                                      "show rate-limits",
                                      "tenant"}) {
        all[command] = lasting(router.answer(command).value());
    }
    return all;
}

class reload_keys : public testing::Test {
  protected:
    reload_keys() {
        std::ofstream(folder_ / "words.rules") << "third\nfourth\n";
        for (const char* const name : {"secret1", "secret2"}) {
            std::ofstream(folder_ / name) << std::string(32, 's') << name;
            std::filesystem::permissions(folder_ / name, std::filesystem::perms::owner_read);
        }
    }

    [[nodiscard]] Config config_of(const Ini& ini) const {
        std::string text;
        for (const auto& [header, keys] : ini) {
            text += "[" + header + "]\n";
            for (const auto& [key, given] : keys) {
                std::string value = given;
                if (value.starts_with("DIR")) {
                    value.replace(0, 3, folder_.path().string());
                }
                if (!value.empty()) {
                    text.append(key).append(" = ").append(value).append("\n");
                }
            }
        }
        std::ofstream(folder_ / "router.ini") << text;
        auto config = load_config(folder_ / "router.ini").and_then(with_secrets);
        EXPECT_TRUE(config.has_value()) << config.error().text;
        config.value().cluster.address = LiveRouter::loopback_of_process();
        return *config;
    }

    [[nodiscard]] static NextConfig compared(const ReloadModule& module, const Config& next) {
        const Config& running = module.parts_.config;
        return {next, compare_configs(running, next), static_changes(running, next)};
    }

    // The steps of a reload after it has read the file, which could not have the loopback address.
    [[nodiscard]] Outcome reload(LiveRouter& router, const Ini& ini) const {
        auto& module = router.module<ReloadModule>();
        Config config = config_of(ini);
        config.system.run_dir = module.parts_.config.system.run_dir;
        NextConfig next = compared(module, config);
        if (const auto why = module.refusal(next)) {
            return std::unexpected(*why);
        }
        return module.replace_config(next, build_policies(policy_source(config)).value());
    }

    support::ScratchDirectory folder_;
};

// One file for each reloadable key, by "SECTION KEY".
std::map<std::string, Ini> changed_files() {
    std::map<std::string, Ini> files;
    for (const KeyRow& key : config_keys()) {
        const SectionRow& section = section_row(key.section);
        const std::string word(section.word);
        const std::string name = word + " " + std::string(key.name);
        const auto change = kChanges.find(name);
        EXPECT_EQ(change != kChanges.end(), key.reloadable) << "kChanges and " << name;
        if (change == kChanges.end()) {
            continue;
        }
        std::string header = change->second.header;
        if (header.empty()) {
            header = section.argument.empty() ? word : kBase.lower_bound(word + " ")->first;
        }
        Keys& keys = files.emplace(name, kBase).first->second[header];
        keys[std::string(key.name)] = change->second.value;
        for (const auto& [other, value] : change->second.with) {
            keys[other] = value;
        }
    }
    return files;
}

TEST_F(reload_keys, each_key_leaves_the_router_as_a_start_would) {
    const std::map<std::string, Ini> files = changed_files();
    std::map<std::string, Json> reloaded;
    {
        LiveRouter router(config_of(kBase));
        const Json base = settings_of(router);
        for (const auto& [name, ini] : files) {
            const Outcome done = reload(router, ini);
            ASSERT_TRUE(done.has_value()) << name << ": " << done.error().message;
            reloaded[name] = settings_of(router);
            const Json effect = Json::diff(base, reloaded[name]);
            EXPECT_EQ(effect.empty(), kNotCopied.contains(name))
                << name << " has the effect " << effect;
            ASSERT_TRUE(reload(router, kBase).has_value()) << name;
            EXPECT_EQ(Json::diff(base, settings_of(router)).dump(), "[]") << "back from " << name;
        }
    }
    for (const auto& [name, ini] : files) {
        LiveRouter started(config_of(ini));
        EXPECT_EQ(Json::diff(reloaded[name], settings_of(started)).dump(), "[]") << name;
    }
}

TEST_F(reload_keys, the_largest_value_of_a_number_is_refused_or_has_its_buffers) {
    LiveRouter router(config_of(kBase));
    const rte_mempool& pool = *router.module<FrameIo>().parts_.pools.frames;
    std::vector<std::string> refused;
    for (const KeyRow& key : config_keys()) {
        if (!key.reloadable || key.type != KeyType::number ||
            !section_row(key.section).argument.empty()) {
            continue;
        }
        Config next = router.module<ReloadModule>().parts_.config;
        const Target target = single_sections(next)[static_cast<std::size_t>(key.section)];
        ASSERT_EQ(key.read(key, std::to_string(key.max), target), "");
        const auto& module = router.module<ReloadModule>();
        if (const auto why = module.refusal(compared(module, next))) {
            refused.push_back(why->details.at(0));
        } else {
            EXPECT_GE(pool.size, plan_memory(next).frame_mbufs) << key.name;
        }
    }
    ASSERT_EQ(refused.size(), 1U);
    EXPECT_TRUE(refused[0].starts_with("[neighbours] held_max: 256 -> 65536: needs a restart"))
        << refused[0];
}

}  // namespace
}  // namespace posthaste::controlplane
