// SPDX-License-Identifier: BSD-3-Clause
// The linker sends the router's calls of NAME to __wrap_NAME; meson.build lists the names.
#include "tests/sim/simulator/calls/dpdk.h"

#include <rte_dev.h>
#include <rte_eal.h>
#include <rte_ethdev.h>
#include <rte_hash.h>
#include <rte_malloc.h>
#include <rte_mempool.h>
#include <sys/mman.h>

#include <filesystem>

#include "controlplane/small_process.h"
#include "routing/base/check.h"
#include "tests/sim/simulator/kernel/process.h"
#include "tests/sim/simulator/kernel/real_call.h"
#include "tests/sim/simulator/network/card.h"
#include "tests/sim/simulator/network/host.h"

using namespace posthaste::sim;

extern "C" {
decltype(rte_eal_init) __real_rte_eal_init;
decltype(rte_zmalloc_socket) __real_rte_zmalloc_socket;
decltype(rte_free) __real_rte_free;
decltype(rte_hash_create) __real_rte_hash_create;
decltype(rte_hash_free) __real_rte_hash_free;
decltype(rte_mempool_create_empty) __real_rte_mempool_create_empty;
decltype(rte_mempool_free) __real_rte_mempool_free;
decltype(rte_eal_hotplug_add) __real_rte_eal_hotplug_add;
decltype(rte_eal_hotplug_remove) __real_rte_eal_hotplug_remove;
decltype(rte_eth_dev_get_port_by_name) __real_rte_eth_dev_get_port_by_name;
decltype(rte_eth_rx_queue_setup) __real_rte_eth_rx_queue_setup;
decltype(rte_eth_dev_start) __real_rte_eth_dev_start;
decltype(rte_eth_dev_stop) __real_rte_eth_dev_stop;
decltype(rte_eth_link_get_nowait) __real_rte_eth_link_get_nowait;
decltype(rte_eth_stats_get) __real_rte_eth_stats_get;
decltype(rte_eth_xstats_get) __real_rte_eth_xstats_get;
decltype(rte_eth_xstats_get_names) __real_rte_eth_xstats_get_names;
}

namespace {

constexpr std::string_view kCardPrefix = "net_null_card_";  // and the name of an interface

struct Device {
    std::string name;  // in the ini file
    std::vector<Card::Queue> queues{};
    std::unique_ptr<Card> card{};  // while it is started
};

std::array<Device, RTE_MAX_ETHPORTS> devices;

std::string name_in_eal(const char* name) {
    return std::string(name) + '.' + std::to_string(Process::running().pid()) + '.';
}

template <typename Thing, typename Free>
Thing* owned(Thing* thing, Free free) {
    Process::running().own(reinterpret_cast<std::uintptr_t>(thing), [=] { free(thing); });
    return thing;
}

template <typename Thing>
Thing* disowned(Thing* thing) {
    if (Thread::running != nullptr) {
        Process::running().disown(reinterpret_cast<std::uintptr_t>(thing));
    }
    return thing;
}

// DPDK keeps the callbacks of a closed device for the next one with its number.
void remove_device(std::uint16_t ethdev, const std::string& name) {
    devices[ethdev].card.reset();
    for (const auto& queues : {rte_eth_fp_ops[ethdev].rxq, rte_eth_fp_ops[ethdev].txq}) {
        std::fill_n(queues.clbk, RTE_MAX_QUEUES_PER_PORT, nullptr);
    }
    __real_rte_eth_dev_stop(ethdev);
    rte_eth_dev_close(ethdev);
    __real_rte_eal_hotplug_remove("vdev", name.c_str());
}

std::uintptr_t key_of_device(const char* name) {
    return std::hash<std::string_view>{}(name);
}

}  // namespace

void posthaste::sim::start_dpdk() {
    posthaste::controlplane::load_only_socket_drivers();
    setenv("RUNTIME_DIRECTORY", std::filesystem::current_path().c_str(), 1);
    static std::array arguments{"simulator",
                                "--no-huge",
                                "--no-shconf",
                                "--no-telemetry",
                                "--no-pci",
                                "--iova-mode=va",
                                "--log-level=error",
                                "--lcores=0@0",
                                "-m",
                                "2048"};
    CHECK(__real_rte_eal_init(arguments.size(), const_cast<char**>(arguments.data())) >= 0);
    const auto use_huge_pages = [](const rte_memseg_list* list, void* /*nothing*/) {
        return madvise(list->base_va, list->len, MADV_HUGEPAGE);
    };
    rte_memseg_list_walk(use_huge_pages, nullptr);
}

extern "C" {

// --- EAL ---

int __wrap_rte_eal_init(int count, char** /*arguments*/) {
    return count;
}

int __wrap_rte_eal_cleanup() {
    return 0;
}

int __wrap_rte_openlog_stream(std::FILE* /*stream*/) {
    return 0;
}

std::uint64_t __wrap_rte_get_tsc_hz() {
    return kSecond;
}

// --- memory ---

// Without its file, EAL takes anonymous memory. That can have transparent hugepages.
int memfd_create(const char* name, unsigned flags) noexcept {
    return name == std::string_view("nohuge") ? -1 : real_call(SYS_memfd_create, name, flags);
}

void* __wrap_rte_zmalloc_socket(const char* type, std::size_t bytes, unsigned alignment, int node) {
    return owned(__real_rte_zmalloc_socket(type, bytes, alignment, node), __real_rte_free);
}

void __wrap_rte_free(void* memory) {
    __real_rte_free(disowned(memory));
}

rte_hash* __wrap_rte_hash_create(const rte_hash_parameters* parameters) {
    return owned(__real_rte_hash_create(parameters), __real_rte_hash_free);
}

void __wrap_rte_hash_free(rte_hash* hash) {
    __real_rte_hash_free(disowned(hash));
}

rte_mempool* __wrap_rte_mempool_create_empty(const char* name,
                                             unsigned count,
                                             unsigned bytes,
                                             unsigned cache,
                                             unsigned private_bytes,
                                             int node,
                                             unsigned flags) {
    return owned(__real_rte_mempool_create_empty(
                     name_in_eal(name).c_str(), count, bytes, cache, private_bytes, node, flags),
                 __real_rte_mempool_free);
}

void __wrap_rte_mempool_free(rte_mempool* pool) {
    __real_rte_mempool_free(disowned(pool));
}

// --- devices ---

int __wrap_rte_eth_dev_get_port_by_name(const char* name, std::uint16_t* ethdev) {
    return __real_rte_eth_dev_get_port_by_name(name_in_eal(name).c_str(), ethdev);
}

int __wrap_rte_eal_hotplug_add(const char* bus, const char* name, const char* arguments) {
    const std::string own = name_in_eal(name);
    std::uint16_t ethdev = 0;
    CHECK(own.starts_with("net_null") &&
          __real_rte_eal_hotplug_add(bus, own.c_str(), arguments) == 0);
    CHECK(__real_rte_eth_dev_get_port_by_name(own.c_str(), &ethdev) == 0);
    devices[ethdev] = {name};
    Process::running().own(key_of_device(name), [=] { remove_device(ethdev, own); });
    return 0;
}

int __wrap_rte_eal_hotplug_remove(const char* bus, const char* name) {
    Process::running().disown(key_of_device(name));
    return __real_rte_eal_hotplug_remove(bus, name_in_eal(name).c_str());
}

int __wrap_rte_eth_rx_queue_setup(std::uint16_t ethdev,
                                  std::uint16_t queue,
                                  std::uint16_t descriptors,
                                  unsigned node,
                                  const rte_eth_rxconf* settings,
                                  rte_mempool* pool) {
    devices[ethdev].queues.resize(queue + 1U, {pool, descriptors});
    return __real_rte_eth_rx_queue_setup(ethdev, queue, descriptors, node, settings, pool);
}

int __wrap_rte_eth_dev_start(std::uint16_t ethdev) {
    if (Device& device = devices[ethdev]; device.name.starts_with(kCardPrefix)) {
        Host& host = Process::running().host();
        device.card = std::make_unique<Card>(
            ethdev, host.interface(device.name.substr(kCardPrefix.size())), device.queues);
    }
    return __real_rte_eth_dev_start(ethdev);
}

int __wrap_rte_eth_dev_stop(std::uint16_t ethdev) {
    devices[ethdev].card.reset();
    return __real_rte_eth_dev_stop(ethdev);
}

int __wrap_rte_eth_link_get_nowait(std::uint16_t ethdev, rte_eth_link* link) {
    const int result = __real_rte_eth_link_get_nowait(ethdev, link);
    if (const auto& card = devices[ethdev].card; card != nullptr && !card->has_carrier()) {
        link->link_status = RTE_ETH_LINK_DOWN;
    }
    return result;
}

int __wrap_rte_eth_stats_get(std::uint16_t ethdev, rte_eth_stats* stats) {
    const int result = __real_rte_eth_stats_get(ethdev, stats);
    if (const auto& card = devices[ethdev].card; card != nullptr) {
        stats->ierrors = card->faults().receive_errors;
        stats->oerrors = card->faults().transmit_errors;
        stats->rx_nombuf = card->faults().buffer_failures;
        stats->imissed = card->faults().missed_frames;
    }
    return result;
}

// These two append a pause counter to the null device's xstats.
int __wrap_rte_eth_xstats_get_names(std::uint16_t ethdev,
                                    rte_eth_xstat_name* names,
                                    unsigned size) {
    const int count = __real_rte_eth_xstats_get_names(ethdev, names, size);
    if (count < 0 || devices[ethdev].card == nullptr) {
        return count;
    }
    if (static_cast<unsigned>(count) < size) {
        names[count] = rte_eth_xstat_name{"rx_xoff_packets"};
    }
    return count + 1;
}

int __wrap_rte_eth_xstats_get(std::uint16_t ethdev, rte_eth_xstat* xstats, unsigned size) {
    const int count = __real_rte_eth_xstats_get(ethdev, xstats, size);
    if (count < 0 || devices[ethdev].card == nullptr) {
        return count;
    }
    if (const auto index = static_cast<unsigned>(count); index < size) {
        xstats[index] = {index, devices[ethdev].card->pause_frames()};
    }
    return count + 1;
}

}  // extern "C"
