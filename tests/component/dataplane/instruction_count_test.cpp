// SPDX-License-Identifier: BSD-3-Clause
// Compares the worker's instructions per frame of the request mix with the figures in tests/golden.
// The count is exact: keys, traffic, clock and vector width are fixed, and it excludes shared
// libraries, such as Hyperscan, which select their code by the CPU model.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdlib>
#include <fstream>
#include <iomanip>
#include <numeric>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "routing/access/access_table.h"
#include "routing/frame/client_flags.h"
#include "tests/component/dataplane/fast_path_frames.h"
#include "tests/component/dataplane/some_limits.h"
#include "tests/support/capability_router.h"
#include "tests/support/source_root.h"
#include "tools/benchmark/forward/instructions.h"
#include "tools/benchmark/forward/json_payloads.h"

namespace posthaste::test {

namespace {

enum class Mix : std::uint8_t { plain, closed, secured, crowded };

// Requests, replies and ACKs in equal parts and in random order, as in `tools/bench forward`.
// Each request begins a conversation. The worker verifies and updates all checksums in software.
// A closed mix has what tenants get by default, as the benchmark's variant `default`: tags, and
// messages only within a tenant, which has names of its own.
// A secured mix has tenants, tags and JSON payloads, as in the benchmark's variant `secured`.
// In a crowded one, isolated tenants share more names than a worker caches, requests carry their
// name, and replies are batches under a policy.
class RequestMix {
  public:
    static constexpr unsigned kSenders = 4'000;
    static constexpr unsigned kCapabilities = 40;
    static constexpr unsigned kProviders = 100;  // of each capability
    static constexpr unsigned kReceivers = kCapabilities * kProviders;
    static constexpr unsigned kTenants = 16;
    static constexpr unsigned kCrowdedNames = 10'000;
    static constexpr unsigned kRoundFrames = 48;  // each round has exactly equal parts

    // Adds the agents and capabilities to the router.
    RequestMix(CapabilityRouter& router, Mix mix) : mix_(mix) {
        for (std::uint32_t number = 0; number < kSenders + kReceivers; ++number) {
            routing::FibEntry entry = edge_agent(number);
            entry.tenant =
                static_cast<routing::TenantSlot>(mix != Mix::plain ? 1 + tenant_of(number) : 0);
            CHECK(router.fib().set(entry, 0));
            router.fib().session_keys().set(router.fib().find(entry.agent)->agent_slot,
                                            session_of(entry.agent));
        }
        std::vector<std::uint32_t> providers(kProviders);
        std::vector<std::uint32_t> sets;
        for (unsigned i = 0; i < kCapabilities; ++i) {
            const std::string name = "service/" + std::to_string(i);
            std::iota(providers.begin(), providers.end(), kSenders + i * kProviders);
            sets.push_back(router.provide(name, providers));
            requests_.push_back(to_capability(name));
        }
        if (mix == Mix::crowded) {
            requests_.clear();
            for (unsigned i = 0; i < kCrowdedNames; ++i) {
                const std::string name = "shared/" + std::to_string(i);
                router.lead(name, sets[i % kCapabilities]);
                requests_.push_back(named(to_capability(name), name));
            }
        }
        for (unsigned i = 0; i < kRoundFrames; ++i) {
            round_[i] = static_cast<Kind>(i % 3);
        }
    }

    FrameBytes next() {
        if (frames_ % kRoundFrames == 0) {
            std::ranges::shuffle(round_, random_);
        }
        FrameSpec spec = spec_of(round_[frames_++ % kRoundFrames]);
        const std::uint32_t number = random_() % kSenders;
        if (mix_ == Mix::crowded && spec.addressing_strategy == 0) {  // to the sender's own tenant
            spec.destination = agent(kSenders + number);
        }
        if (mix_ == Mix::closed) {
            keep_within_tenant(spec, number);
        }
        const routing::FibEntry sender = edge_agent(number);
        spec.source = sender.agent;
        spec.source_mac = sender.endpoint.mac;
        spec.source_ip = sender.endpoint.ip;
        spec.source_port = sender.endpoint.udp_port;
        spec.conversation = random_();
        if (mix_ == Mix::closed || mix_ == Mix::secured) {
            add_tag(spec);
        }
        return build(spec);
    }

  private:
    enum class Kind : std::uint8_t { request, reply, ack };

    static constexpr unsigned kPayloadBytes = 100;
    static constexpr unsigned kAckBytes = 22;

    [[nodiscard]] std::uint32_t tenant_of(std::uint32_t number) const {
        return (mix_ == Mix::closed ? number % kSenders / kProviders : number) % kTenants;
    }

    void keep_within_tenant(FrameSpec& spec, std::uint32_t sender) const {
        spec.destination = spec.addressing_strategy == 0
                               ? agent(kSenders + sender)
                               : requests_[sender / kProviders].destination;
    }

    FrameSpec spec_of(Kind kind) {
        FrameSpec spec;
        if (kind == Kind::request) {
            spec = requests_[random_() % requests_.size()];
        } else {
            spec.destination = agent(kSenders + random_() % kReceivers);
        }
        if (kind == Kind::ack) {
            spec.flags = routing::flag::extended | routing::flag::report;
            spec.payload.resize(kAckBytes);
        } else {
            spec.flags =
                routing::flag::extended | routing::flag::acknowledge | routing::flag::want_error;
            spec.performative = kind == Kind::request ? routing::kRequest : routing::kInform;
            spec.payload.resize(kPayloadBytes);
            if (mix_ == Mix::crowded && kind == Kind::reply) {
                const std::string& batch = tools::json_batches()[random_() % 64];
                spec.flags |= routing::flag::packed;
                spec.payload.assign(batch.begin(), batch.end());
            } else if (mix_ == Mix::secured) {
                const std::span texts = tools::json_payloads();
                const std::string& text = texts[random_() % (texts.size() - 1)];  // fits with a tag
                spec.payload.assign(text.begin(), text.end());
            }
        }
        return spec;
    }

    Mix mix_;
    std::mt19937_64 random_{1};
    std::vector<FrameSpec> requests_;  // by capability
    std::array<Kind, kRoundFrames> round_{};
    unsigned frames_ = 0;
};

// An AVX2 worker that receives the mix in bursts of one size. Its queue is empty between bursts.
class CountedWorker {
  public:
    CountedWorker(unsigned burst, Mix mix)
        : burst_(burst), router_(options(mix)), mix_(router_, mix) {
        dataplane::ForwardingState state = small_world();
        for (std::uint16_t port = 0; port < kPortCount; ++port) {
            state.ports[port].up = port == kEdge;  // polls of idle ports would dilute the count
        }
        if (mix != Mix::plain) {
            secure(state, mix);
        }
        router_.publish(state);
        warm_up();
    }

    // The clock is paused, so this excludes the work that is done once per millisecond.
    double instructions_per_frame(unsigned frames) {
        dataplane::Worker& worker = router_.worker();
        std::uint64_t instructions = 0;
        for (unsigned sent = 0; sent < frames; sent += burst_) {
            offer_burst();
            instructions += tools::count_instructions([&] { worker.run_once(now_ms_); },
                                                      tools::CountedCode::cpu_independent);
            EXPECT_EQ(router_.discard(kEdge), burst_);
            EXPECT_EQ(router_.turn(), 0U);
        }
        EXPECT_EQ(router_.port(kEdge).sent.read(), router_.port(kEdge).received.read());
        EXPECT_EQ(router_.broken_law(), "");
        return static_cast<double>(instructions) / frames;
    }

  private:
    // 80,000 conversations, which fill the flow journal.
    static constexpr unsigned kWarmUpMs = 50;
    static constexpr unsigned kFramesPerMs = 100 * RequestMix::kRoundFrames;

    static RingRouterOptions options(Mix mix) {
        RingRouterOptions made;
        made.small_routes = false;
        made.fib_capacity = RequestMix::kSenders + RequestMix::kReceivers +
                            RequestMix::kCapabilities +
                            (mix == Mix::crowded ? RequestMix::kCrowdedNames : 0);
        made.worker.burst = dataplane::kBurstMax;
        made.worker.vector_lanes = 8;
        made.worker.only_avx2 = true;
        return made;
    }

    void secure(dataplane::ForwardingState& state, Mix mix) {
        std::vector<routing::AccessRule> rules;
        routing::TenantSlots slots;
        for (unsigned i = 0; i < RequestMix::kTenants; ++i) {
            const std::string name = "team" + std::to_string(i);
            rules.push_back(
                {.tenant = name,
                 .accept_from = {mix != Mix::secured ? name
                                                     : std::string(routing::kAllTenantsWord)}});
            static_cast<void>(slots.slot_of(routing::tenant_number(rules.back().tenant)));
        }
        state.access =
            std::make_shared<routing::AccessTable>(routing::AccessRules(rules, {}),
                                                   slots,
                                                   routing::WaysBack::create(1U << 16, 1),
                                                   std::make_shared<routing::AccessCounts>());
        if (mix != Mix::crowded) {
            state.ports[kEdge].source_check = dataplane::SourceCheck::tag;
        }
        if (mix == Mix::closed) {
            return;
        }
        if (mix == Mix::secured) {
            const RateValues unreached{500'000, 0, 500'000, 1'000'000'000};
            state.rate_limits =
                limits_for(router_, {}, std::vector(RequestMix::kTenants, unreached));
        }
        state.policies = policy_at(kEdge, routing::PolicyDirection::in, R"((?i)password\s*[:=])");
    }

    void warm_up() {
        while (now_ms_ < kWarmUpMs) {
            router_.set_ms(++now_ms_);
            for (unsigned sent = 0; sent < kFramesPerMs; sent += burst_) {
                offer_burst();
                router_.turn();
                router_.discard(kEdge);
            }
            run_control_thread();
        }
    }

    // The control thread's work, after each millisecond of the warm-up.
    void run_control_thread() {
        std::array<dataplane::RouteUse, dataplane::kBurstMax> samples;
        while (router_.worker().sample_ring().pop(samples) > 0) {
        }
    }

    void offer_burst() {
        for (unsigned i = 0; i < burst_; ++i) {
            router_.arrive(kEdge, mix_.next());
        }
    }

    unsigned burst_;
    std::uint32_t now_ms_ = 0;
    CapabilityRouter router_;
    RequestMix mix_;
};

struct CountedBursts {
    unsigned size;
    unsigned rounds;  // few, because counting takes microseconds per instruction
    Mix mix = Mix::plain;

    [[nodiscard]] std::string name() const {
        constexpr std::array kSuffixes{"", "-default", "-secured", "-crowded"};
        return std::to_string(size) + kSuffixes[std::to_underlying(mix)];
    }
};

constexpr CountedBursts kCountedBursts[] = {
    {1, 1}, {8, 4}, {64, 8}, {48, 2, Mix::closed}, {48, 1, Mix::secured}, {48, 1, Mix::crowded}};
constexpr double kInstructionTolerance = 0.03;
constexpr std::string_view kHowToRecordInstructions =
    "record the new figures and commit tests/golden/instructions.txt:\n"
    "  POSTHASTE_WRITE_GOLDEN=1 meson test -C build-test --no-rebuild optimized-dataplane";

double count_per_frame(const CountedBursts& bursts) {
    return CountedWorker(bursts.size, bursts.mix)
        .instructions_per_frame(bursts.rounds * RequestMix::kRoundFrames);
}

// Each line has a name and its instructions per frame.
void record_instructions(const std::string& path) {
    std::ofstream file(path);
    file << std::fixed << std::setprecision(3);
    for (const CountedBursts& bursts : kCountedBursts) {
        file << bursts.name() << ' ' << count_per_frame(bursts) << '\n';
    }
}

}  // namespace

TEST(instruction_count, of_the_request_mix_is_within_3_percent_of_the_recorded_one) {
    if (!std::string_view(POSTHASTE_COUNT_NEEDS).empty()) {
        GTEST_SKIP() << "the recorded instruction counts need " << POSTHASTE_COUNT_NEEDS;
    }
    if (!dataplane::has_fast_path()) {
        GTEST_SKIP() << "this CPU has no AVX2 or no AES instructions";
    }
    const std::string path = std::string(support::source_root()) + "/tests/golden/instructions.txt";
    if (std::getenv("POSTHASTE_WRITE_GOLDEN") != nullptr) {
        record_instructions(path);
    }
    std::ifstream file(path);
    for (const CountedBursts& bursts : kCountedBursts) {
        std::string name;
        double recorded = 0;
        ASSERT_TRUE(file >> name >> recorded && name == bursts.name())
            << "Bursts of " << bursts.name() << " have no figure; " << kHowToRecordInstructions;
        const double counted = count_per_frame(bursts);
        if (std::abs(counted / recorded - 1) > kInstructionTolerance) {
            ADD_FAILURE() << std::fixed << std::setprecision(1) << "At bursts of " << name
                          << ", instructions per frame went from " << recorded << " to " << counted
                          << ". "
                          << (counted > recorded ? "If this cost is intended, "
                                                 : "To keep the limit tight, ")
                          << kHowToRecordInstructions;
        }
    }
}

}  // namespace posthaste::test
