// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/driver_internals.h"

#include <dlfcn.h>
#include <link.h>
#include <rte_ethdev.h>
#include <rte_memory.h>

#include <algorithm>
#include <array>
#include <cstring>

namespace posthaste::dataplane {

namespace {

// The start of struct tx_queue in drivers/net/tap/rte_eth_tap.h.
struct TapQueueLayout {
    int type;
    std::uint16_t* mtu;
};

// struct memif_queue in drivers/net/memif/rte_eth_memif.h.
struct MemifQueueLayout {
    std::array<std::uint8_t, 22> before_port;
    std::uint16_t ethdev;
    std::array<std::uint8_t, 32> after_port;
    // The interrupt handle is one of these two words: normally the first, but the second in DPDK
    // 26.07, which has an error counter before it.
    std::array<const void*, 2> handle;
};

bool is_dpdk_memory(const void* address) noexcept {
    return rte_mem_virt2memseg_list(address) != nullptr;
}

}  // namespace

void* dpdk_function(const char* library, const char* name) noexcept {
    // Callback that replaces `library` by the full path of the loaded library of that name.
    const auto find_path = [](dl_phdr_info* loaded, std::size_t /*size*/, void* argument) {
        const char*& wanted = *static_cast<const char**>(argument);
        if (std::strstr(loaded->dlpi_name, wanted) == nullptr) {
            return 0;
        }
        wanted = loaded->dlpi_name;
        return 1;
    };
    const bool is_loaded = dl_iterate_phdr(find_path, static_cast<void*>(&library)) != 0;
    return dlsym(is_loaded ? dlopen(library, RTLD_NOW | RTLD_NOLOAD) : RTLD_DEFAULT, name);
}

bool force_tap_mtu(std::uint16_t ethdev, std::uint16_t mtu) noexcept {
    std::uint16_t current = 0;
    if (rte_eth_dev_get_mtu(ethdev, &current) == 0 && current == mtu) {
        return true;
    }
    // Every transmit queue has a pointer to the device's one MTU field, so queue 0 suffices.
    const auto* const queue = static_cast<TapQueueLayout*>(rte_eth_fp_ops[ethdev].txq.data[0]);
    if (!is_dpdk_memory(queue->mtu) || *queue->mtu != current) {
        return false;
    }
    *queue->mtu = mtu;
    return true;
}

// A memif queue has a valid eventfd while it is connected to a shared-memory ring (see
// memif_msg_receive_add_ring and memif_disconnect in the driver).
std::optional<std::uint16_t> connected_memif_queues(std::uint16_t ethdev,
                                                    std::uint16_t queues,
                                                    bool receive) noexcept {
    // Resolved at run time, since rte_intr_fd_get() is experimental in DPDK 22.11.
    static const auto descriptor_of =
        reinterpret_cast<int (*)(const void*)>(dpdk_function("librte_eal.so", "rte_intr_fd_get"));
    const auto& device = rte_eth_fp_ops[ethdev];
    for (std::uint16_t i = 0; i < queues; ++i) {
        const auto* const queue =
            static_cast<const MemifQueueLayout*>((receive ? device.rxq : device.txq).data[i]);
        const auto* const handle = std::ranges::find_if(queue->handle, is_dpdk_memory);
        if (descriptor_of == nullptr || queue->ethdev != ethdev || handle == queue->handle.end()) {
            return std::nullopt;
        }
        if (descriptor_of(*handle) < 0) {
            return i;
        }
    }
    return queues;
}

}  // namespace posthaste::dataplane
