// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/forward/replay_files.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <fstream>
#include <thread>
#include <unordered_map>
#include <utility>
#include <vector>

#include "controlplane/config/config.h"
#include "controlplane/store/store.h"
#include "routing/frame/message.h"
#include "tools/benchmark/forward/generator.h"

namespace posthaste::tools {

namespace {

// The first bytes of an id are evenly distributed.
std::uint16_t udp_port_of_sender(const routing::AgentId& sender) {
    constexpr std::uint32_t kFirstPort = 1'024;
    std::uint32_t seed = 0;
    std::memcpy(&seed, &sender, sizeof seed);
    return static_cast<std::uint16_t>(kFirstPort + seed % (65'536 - kFirstPort));
}

// The generator uses one source port for all senders. Updates the checksum as in RFC 1624.
void set_sender_port(std::vector<std::uint8_t>& frame) {
    std::uint8_t* const message = frame.data() + Link{}.message_at();
    routing::WireHeader header{};
    std::memcpy(&header, message, sizeof header);
    const std::uint16_t port = udp_port_of_sender(header.source);
    std::uint8_t* const udp = message - 8;
    const int checksum = ((udp[6] << 8 | udp[7]) + kAgentUdpPort + 0xffff - port) % 0xffff;
    const routing::Be16 wire_port(port);
    const routing::Be16 wire_checksum(
        static_cast<std::uint16_t>(checksum == 0 ? 0xffff : checksum));
    std::memcpy(udp, &wire_port, sizeof wire_port);
    std::memcpy(udp + 6, &wire_checksum, sizeof wire_checksum);
}

// In the classic format of libpcap.
std::expected<void, std::string> write_capture(const std::string& path, Generator generator) {
    std::ofstream file(path, std::ios::binary);
    const auto put = [&file](const auto& items) {
        file.write(reinterpret_cast<const char*>(items.data()),
                   static_cast<std::streamsize>(items.size() * sizeof items[0]));
    };
    put(std::array<std::uint32_t, 6>{0xa1b2c3d4, 2 | 4 << 16, 0, 0, 65'535, 1});
    while (generator.frames_left() > 0) {
        std::vector<std::uint8_t> frame = generator.next_frame();
        set_sender_port(frame);
        const auto bytes = static_cast<std::uint32_t>(frame.size());
        put(std::array<std::uint32_t, 4>{0, 0, bytes, bytes});
        put(frame);
    }
    file.close();
    if (!file) {
        return std::unexpected("cannot write " + path);
    }
    return {};
}

controlplane::StoredAgent stored_agent(const Population& population, std::uint32_t number) {
    const routing::FibEntry route = route_of(population, {}, number);
    return {.agent = route.agent,
            .port = "port" + std::to_string(route.endpoint.port),
            .ip = route.endpoint.ip,
            .mac = route.endpoint.mac,
            .udp_port = population.is_sender(number) ? udp_port_of_sender(route.agent)
                                                     : route.endpoint.udp_port,
            .lease_ms = controlplane::AgentsConfig{}.lease_max_ms};
}

std::expected<void, std::string> fill_store(controlplane::Store& store,
                                            const Population& population) {
    std::unordered_map<std::uint32_t, std::vector<routing::Offer>> offers;  // by agent
    for (std::uint32_t capability = 0; capability < population.capabilities; ++capability) {
        for (std::uint32_t i = 0; i < population.providers; ++i) {
            offers[population.provider(capability, i)].push_back(
                {.text = capability_name(capability)});
        }
    }
    // SQLite is several times as fast if the keys come in order.
    std::vector<std::pair<std::uint32_t, std::uint32_t>> numbers;
    for (std::uint32_t number = 0; number <= population.agents; ++number) {
        numbers.emplace_back(std::byteswap(agent_seed(number)), number);
    }
    std::ranges::sort(numbers);
    const auto await = [&store](const auto& condition) {
        while (!condition() && !store.failing()) {
            std::this_thread::yield();
        }
    };
    std::uint64_t last = 0;
    for (const auto& [order, number] : numbers) {
        controlplane::StoredAgent agent = stored_agent(population, number);
        if (const auto found = offers.find(number); found != offers.end()) {
            agent.offers = std::move(found->second);
        }
        await([&store] { return store.has_room(); });
        last = std::max(last, store.put(std::move(agent)));
    }
    await([&store, last] { return store.durable() >= last; });
    if (last != numbers.size() || store.failing() || !store.close()) {
        return std::unexpected("cannot write the store: " + store.failure());
    }
    return {};
}

}  // namespace

std::expected<void, std::string> write_replay_files(const std::string& folder,
                                                    const Population& population,
                                                    const Traffic& traffic,
                                                    std::uint32_t frames) {
    const GeneratorOptions options{.population = population, .traffic = traffic, .frames = frames};
    if (auto written = write_capture(folder + "/frames.pcap", Generator(options));
        !written.has_value()) {
        return written;
    }
    auto store = controlplane::Store::open(
        {.path = folder + "/agents.db", .cluster = "bench", .node = "bench"});
    if (!store.has_value()) {
        return std::unexpected(store.error());
    }
    return (*store)->load([](std::span<controlplane::StoredAgent>) {}).and_then([&] {
        return fill_store(**store, population);
    });
}

}  // namespace posthaste::tools
