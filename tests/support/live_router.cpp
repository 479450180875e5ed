// SPDX-License-Identifier: BSD-3-Clause
#include "tests/support/live_router.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <sstream>

#include "controlplane/admin/admin_module.h"
#include "controlplane/cluster/cluster_module.h"
#include "controlplane/cluster/keyring_file.h"
#include "controlplane/identity/secret_files.h"
#include "controlplane/policy/policy_rules.h"
#include "controlplane/router.h"
#include "routing/frame/answer_flags.h"
#include "tests/support/eventually.h"
#include "tests/support/frame_builder.h"
#include "tests/support/numbered_id.h"

namespace posthaste::test {

using controlplane::Cluster;

namespace {

// DIR is the scratch directory, EDGE and FABRIC are devices.
constexpr const char* kIni = R"([system]
name = west-1
run_dir = DIR

[eal]
hugepages = no

[dataplane]
idle_sleep_us = 50
rx_descriptors = 256
tx_descriptors = 256

[agents]
agents_max = 10000

[store]
path = DIR/agents.db

[port edge0]
device = EDGE
addresses = 10.0.0.1/24, 2001:db8::1/64
gateway = 10.0.0.254
mac = 02:00:00:00:00:01
identity = open
source_check = off
regex_patterns = yes

[port edge1]
device = net_null0,no-rx=1
addresses = 10.0.1.1/24
shared_address = 10.0.1.1
vlan = 7
identity = open

[port edge2]
device = net_memif0,role=client,id=0,socket-abstract=no,socket=DIR/nobody.memif
addresses = 10.0.2.1/24, 10.255.0.1/32
shared_address = 10.0.2.100
link_wait_ms = 0
identity = open

[port fabric0]
device = FABRIC
role = fabric
addresses = 172.16.0.1/24

[router r2]
address = 172.16.0.2

[router r3]
address = 172.16.0.3

[route 00000000-0000-4000-8000-00000000ff00]
router = r3
capabilities = vision/ocr

[agent 00000000-0000-4000-8000-000000000002]
port = edge1
address = 10.0.1.2
mac = 02:00:00:00:00:02
name = worker-2
capabilities = vision/ocr@800*20

[agent 00000000-0000-4000-8000-000000000003]
port = edge1
address = 10.0.1.3

[policy secrets]
expression = pass(word)?
ports = edge0, edge1
capability = vision/ocr
action = redirect
redirect = scanner/secrets

[policy copies]
rules = DIR/copies.rules
direction = out
action = mirror
mirror_port = edge1

[tenant billing]
secret_file = DIR/secret
ids = b111*
capabilities = billing/*
ports = edge1
accept_from = @anyone
exclusive = no

[policy counted]
expression = first
action = count
)";

void replace_all(std::string& text, const std::string& from, const std::string& to) {
    for (std::size_t at = 0; (at = text.find(from, at)) != std::string::npos; at += to.size()) {
        text.replace(at, from.size(), to);
    }
}

void write_capture(const std::string& path, const std::vector<FrameBytes>& frames) {
    std::ofstream file(path, std::ios::binary);
    const auto put = [&file](std::initializer_list<std::uint32_t> words) {
        for (const std::uint32_t word : words) {
            file.write(reinterpret_cast<const char*>(&word), sizeof word);
        }
    };
    put({0xa1b2c3d4, 0x00040002, 0, 0, 65'535, 1});
    for (const FrameBytes& frame : frames) {
        const auto bytes = static_cast<std::uint32_t>(frame.size());
        put({0, 0, bytes, bytes});
        file.write(reinterpret_cast<const char*>(frame.data()), bytes);
    }
}

constexpr std::size_t kMessages = 5'000;  // so many that some are sampled

// Registers agent 1 with a pattern, as through a gate, so that the router has advice.
FrameBytes registration() {
    const std::string pattern{"\x25\x0d\x00\x00\x07\x00\x09vision/*", 15};
    FrameSpec spec = control_spec(routing::Type::register_agent, {pattern.begin(), pattern.end()});
    spec.flags = routing::flag::through_gate;
    return build(spec);
}

FrameBytes message() {
    FrameSpec message;
    message.destination = *routing::AgentId::from_text("00000000-0000-4000-8000-000000000002");
    return build(message);
}

// An ARP request of router r2 for the address of port fabric0.
FrameBytes arp_request() {
    return {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 2,   0,  0, 0, 0, 0x32,  // to all, from r2
            8,    6,    0,    1,    8,    0,    6,   4,  0, 1,           // Ethernet, IPv4, request
            2,    0,    0,    0,    0,    0x32, 172, 16, 0, 2,           // sender
            0,    0,    0,    0,    0,    0,    172, 16, 0, 1};          // target
}

controlplane::ClusterConfig cluster_config(const std::string& keyring) {
    controlplane::ClusterConfig config;
    config.address = LiveRouter::loopback_of_process();
    config.name = "lab";
    config.profile = controlplane::ClusterProfile::fast;
    config.keyring = keyring;
    config.push_ms = 1'000'000;  // changes are told by comparisons only
    return config;
}

std::unique_ptr<Cluster> open_peer(const controlplane::ClusterConfig& config,
                                   const std::vector<std::string>& keys,
                                   std::uint64_t now_ms) {
    controlplane::ClusterConfig own = config;
    own.seeds = {config.address->to_text() + ':' + std::to_string(config.port)};
    own.address = routing::IpAddress::from_text("127.0.0.1");
    own.port = 0;
    own.route_port = 0;
    own.keyring.clear();
    controlplane::ClusterStart start;
    start.generation = {1, 1};
    start.fabric = *routing::IpAddress::from_text("172.16.0.9");
    start.fabric_port = routing::kUdpPortDefault;
    start.keys = keys;
    start.random_seed = 1;
    auto opened = Cluster::open(own, "west-2", start, now_ms);
    EXPECT_TRUE(opened.has_value()) << opened.error();
    static_cast<void>((*opened)->routes().own().attach(
        support::numbered_id(LiveRouter::kPeersAgent), {}, (*opened)->claims_ms(now_ms)));
    return std::move(*opened);
}

}  // namespace

routing::IpAddress LiveRouter::loopback_of_process() {
    const auto pid = static_cast<unsigned>(getpid());
    return *routing::IpAddress::from_text("127." + std::to_string(1 + pid / 65'536 % 250) + '.' +
                                          std::to_string(pid / 256 % 256) + '.' +
                                          std::to_string(1 + pid % 256 % 254));
}

LiveRouter::LiveRouter(controlplane::Config config) {
    config.system.run_dir = directory_.path().string();
    open(config);
}

LiveRouter::LiveRouter(Kind kind) {
    const bool in_cluster = kind == Kind::in_cluster;
    std::string ini = kIni;
    std::ofstream(directory_ / "secret") << std::string(32, 's');
    std::filesystem::permissions(directory_ / "secret", std::filesystem::perms::owner_read);
    std::vector<FrameBytes> frames;
    if (in_cluster) {
        frames.resize(1 + kMessages, message());
        frames.front() = registration();
        frames.back().back() ^= 1;  // a wrong checksum
        write_capture(directory_ / "edge.pcap", frames);
        write_capture(directory_ / "fabric.pcap", {arp_request()});
        std::ofstream(directory_ / "copies.rules") << "first\nsecond\n";
        replace_all(ini, "EDGE", "net_pcap0,rx_pcap=DIR/edge.pcap,tx_pcap=DIR/edge-out.pcap");
        replace_all(ini, "FABRIC", "net_pcap1,rx_pcap=DIR/fabric.pcap,tx_pcap=DIR/fabric-out.pcap");
    } else {
        ini.erase(ini.find("[policy"));
        replace_all(ini, "EDGE", "net_null1,no-rx=1");
        replace_all(ini, "FABRIC", "net_null2,no-rx=1");
    }
    replace_all(ini, "DIR", directory_.path().string());
    std::ofstream(ini_) << ini;
    auto config = controlplane::load_config(ini_).and_then(controlplane::with_secrets);
    if (!config) {
        ADD_FAILURE() << config.error().text;
        return;
    }
    const std::string key(16, 'k');
    if (in_cluster) {
        const std::vector<std::string> keys = {key, std::string(16, 'l')};
        EXPECT_TRUE(controlplane::write_keyring(directory_ / "keyring", keys));
        config->cluster = cluster_config(directory_ / "keyring");
    }
    open(*config);
    if (in_cluster) {
        peer_ = open_peer(config->cluster, {key}, router_->clock().now_ms());
        EXPECT_TRUE(turn_until([&] {
            return module<controlplane::Workers>().received() > frames.size() &&
                   module<controlplane::Tables>().fib().find(support::numbered_id(kPeersAgent)) !=
                       nullptr;
        }));
    }
}

void LiveRouter::open(const controlplane::Config& config) {
    auto policies = controlplane::build_policies(controlplane::policy_source(config));
    ASSERT_TRUE(policies.has_value()) << policies.error().text;
    auto opened =
        controlplane::Router::open({.config = config, .policies = *policies, .cpus = {0, 0}});
    ASSERT_TRUE(opened.has_value()) << opened.error();
    router_ = std::move(*opened);
    ASSERT_TRUE(router_->start());
}

const controlplane::Modules& LiveRouter::modules() const {
    return router_->modules();
}

std::uint64_t LiveRouter::now_ms() const {
    return router_->clock().now_ms();
}

LiveRouter::~LiveRouter() {
    if (router_ != nullptr) {
        const controlplane::Conservation law = router_->stop();
        EXPECT_TRUE(law.holds()) << law.to_text();
    }
}

void LiveRouter::turn() {
    const std::uint64_t now_ms = router_->clock().now_ms();
    router_->cycle(now_ms);
    if (peer_ != nullptr) {
        static_cast<void>(peer_->turn(now_ms));
        for (const auto& [router, question] : peer_->take_direct('S')) {
            if (question == "SA?") {  // whether it takes agents
                peer_->membership().send_direct(router, "SAy");
            }
        }
    }
    if (changes_ > 0) {
        for (Cluster* const cluster :
             {&module<controlplane::ClusterModule>().cluster(), peer_.get()}) {
            static_cast<void>(cluster->routes().own().attach(
                support::numbered_id(++changes_), {}, cluster->claims_ms(now_ms)));
        }
    }
    if (router_->events().watchers() > 0) {
        router_->events().note({.kind = controlplane::NotedKind::agent_attached,
                                .at_ms = 1'700'000'000'000,
                                .agent = agent(1),
                                .name = "edge0",
                                .detail = "10.0.0.9:4747"});
        router_->events().note(
            {.kind = controlplane::NotedKind::generations_spent, .at_ms = 1'700'000'000'000});
    }
}

bool LiveRouter::turn_until(const std::function<bool()>& condition) {
    return support::eventually([&] {
        turn();
        return condition();
    });
}

void LiveRouter::change_ini(const std::string& from, const std::string& to) const {
    std::ostringstream text;
    text << std::ifstream(ini_).rdbuf();
    std::string ini = text.str();
    replace_all(ini, from, to);
    std::ofstream(ini_) << ini;
}

controlplane::Outcome LiveRouter::answer(const std::string& line) {
    std::istringstream text(line);
    std::vector<std::string> words;
    for (std::string word; text >> word;) {
        words.push_back(word);
    }
    turn();
    controlplane::Reply reply = module<controlplane::AdminModule>().execute(words, {}, {});
    if (reply.ongoing == nullptr) {
        return reply.outcome;
    }
    std::optional<controlplane::StreamingReply::Answer> answer;
    EXPECT_TRUE(turn_until([&] { return (answer = reply.ongoing->next()).has_value(); })) << line;
    return answer ? answer->outcome : controlplane::refuse(controlplane::code::failed, "no answer");
}

}  // namespace posthaste::test
