// SPDX-License-Identifier: BSD-3-Clause
// Port: one DPDK device. Opens it from its device string, and configures, starts, stops and closes
// it.
//
// Owned by the control thread, or after hand_over() by the thread that resets the device. Workers
// have only the ethdev and queue numbers, from the ForwardingState and from their RxQueue and
// TxQueue. Ports are opened one by one after EAL init, so that an error names the port. Start, stop
// and destruction are allowed only while no lcore uses the port.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "dataplane/ports/device_counters.h"
#include "dataplane/ports/device_limits.h"
#include "dataplane/ports/device_state.h"
#include "dataplane/ports/interface_watch.h"
#include "dataplane/ports/learned_mtu.h"
#include "dataplane/ports/link_settings.h"
#include "dataplane/ports/packet_sockets.h"
#include "dataplane/ports/peer_queues.h"
#include "dataplane/ports/queue_callbacks.h"
#include "dataplane/ports/receive_filters.h"
#include "dataplane/ports/vdev.h"
#include "dataplane/ports/xdp_sockets.h"
#include "routing/base/address.h"

struct rte_eth_conf;
struct rte_eth_dev_info;
struct rte_mempool;
struct rte_ring;

namespace posthaste::dataplane {

class LinkMonitor;
class SocketDevice;
struct DeviceSetup;

inline constexpr std::uint16_t kNoEthdev = 0xffff;
inline constexpr unsigned kHandoffFrames = 1024;  // capacity of one handoff ring

struct PortOptions {
    std::string name;         // of the [port] section
    std::string system_name;  // generated MAC addresses depend on it
    std::string device;       // PCI address, or "driver0,arguments"
    std::uint16_t rx_queues = 1;
    bool fit_rx_queues = false;   // take fewer if the device refuses or cannot fill so many
    std::uint16_t tx_queues = 1;  // one per worker, or as many as the device has
    std::uint16_t mtu = 1500;
    std::uint16_t vlan = 0;
    std::vector<std::uint16_t> other_vlans;  // of further ports on the device; 0: untagged
    std::uint16_t rx_descriptors = 512;      // rounded to what the device allows
    std::uint16_t tx_descriptors = 512;
    rte_mempool* pool = nullptr;  // outlives the port
    std::optional<routing::Mac> mac;
    bool promiscuous = false;
    std::vector<routing::Mac> groups;        // multicast MAC addresses to receive
    std::vector<routing::Mac> virtual_macs;  // of virtual routers; received beside the port's own
    bool chains = false;                     // frames of several segments may be sent on it
    bool rx_checksum = true;                 // let the device verify checksums if it can
    NicSpeed link_speed = NicSpeed::automatic;
    Fec fec = Fec::unchanged;
    DeviceLimits limits;
    std::uint32_t link_wait_ms = 2'000;
    bool reconnect = true;  // an absent peer of memif, vhost or virtio_user is no error
    bool bond_member = false;
    std::vector<routing::IpAddress> addresses;  // used only by a socket port, like `udp_port`
    std::uint16_t udp_port = 0;
    bool among_sockets = false;  // all ports of the router are sockets
};

// For a device whose own MAC address cannot be used.
[[nodiscard]] routing::Mac made_up_address(const PortOptions& options);

// How a worker sends on a port: directly (`handoff` is null), or through a ring that the owner of
// the queue empties.
struct TxAssignment {
    std::uint16_t queue = 0;
    rte_ring* handoff = nullptr;  // multi-producer, single-consumer; elements are rte_mbuf*
    bool owner = false;           // this worker calls tx_burst on `queue`
};

class Port {
  public:
    [[nodiscard]] static std::expected<std::unique_ptr<Port>, std::string> open(
        const PortOptions& options);
    // Stops and closes the device, and frees the frames in the handoff rings.
    ~Port();
    Port(const Port&) = delete;
    Port& operator=(const Port&) = delete;

    // DPDK's port id. kNoEthdev while a virtio_user port waits for its backend. It may change in
    // start() if peer_loss() is `reopen`. So publish it in the ForwardingState after each start.
    [[nodiscard]] std::uint16_t ethdev() const noexcept { return ethdev_; }

    [[nodiscard]] routing::Mac mac() const noexcept { return mac_; }

    [[nodiscard]] const std::string& name() const noexcept { return options_.name; }

    [[nodiscard]] const std::string& driver() const noexcept { return driver_; }

    [[nodiscard]] PeerLoss peer_loss() const noexcept { return peer_loss_; }

    [[nodiscard]] bool is_socket() const noexcept { return options_.device == kSocketDevice; }

    [[nodiscard]] bool partial_checksums() const noexcept {
        return traits_->partial_checksums || is_socket();
    }

    [[nodiscard]] bool offers_rss() const noexcept { return rss_; }

    [[nodiscard]] bool offers_rx_checksum() const noexcept { return rx_checksum_; }

    [[nodiscard]] std::uint16_t rx_queues() const noexcept { return rx_queues_; }

    // Receive queues that the device fills; the others stay empty.
    [[nodiscard]] std::uint16_t filled_queues() const noexcept { return filled_queues_; }

    [[nodiscard]] std::uint16_t tx_queues() const noexcept { return tx_queues_; }

    // The settings last requested from the driver. Only for a port that has its device.
    [[nodiscard]] const DeviceSetup& setup() const noexcept { return *setup_; }

    [[nodiscard]] DeviceLimits accepted() const noexcept {
        return {rx_queues_, tx_queues_, options_.limits.fixed_speed};
    }

    // Restarts the device with lower limits. Call it before workers are assigned their queues.
    [[nodiscard]] std::expected<void, std::string> restrict_to(const DeviceLimits& limits);

    // The first error that made open() lower the limits. Empty if there was none.
    [[nodiscard]] const std::string& refusal() const noexcept { return refusal_; }

    // The result of set_fec() at the last start.
    [[nodiscard]] int fec_error() const noexcept { return fec_error_; }

    // rx_queues(), and the spare queues of a vhost device.
    [[nodiscard]] std::uint16_t device_rx_queues() const noexcept {
        return has_spare_queues_ ? VhostQueues::kMax : rx_queues_;
    }

    // nullopt: the driver does not tell. Never blocks.
    [[nodiscard]] std::optional<PeerQueues> peer_queues() const noexcept;

    [[nodiscard]] std::uint16_t rx_descriptors() const noexcept { return rx_descriptors_; }

    // The frames that can wait at one receive queue. 0: none ever waits.
    [[nodiscard]] std::uint32_t rx_ring_frames() const;

    [[nodiscard]] std::uint16_t tx_descriptors() const noexcept { return tx_descriptors_; }

    // The largest IP packet that passes now: the least of the configured MTU, that of the kernel
    // interface behind the device, and what is known of the other end's.
    [[nodiscard]] std::uint16_t mtu() const noexcept;
    // Learns from frames that the interface has refused. Call it now and then.
    void note_refused() noexcept;

    [[nodiscard]] bool started() const noexcept { return started_; }

    // Down unless the port is started and works. Never blocks.
    [[nodiscard]] LinkStatus link() const noexcept;

    [[nodiscard]] bool link_up() const noexcept { return link().up; }

    // Waits for the threads that query the driver. Call it before another driver stops the device.
    void finish_queries();
    // Both are idempotent. start() fails without side effects while the peer is absent; call it
    // again later.
    [[nodiscard]] std::expected<void, std::string> start();
    void stop();

    // Replaces PortOptions::groups.
    void set_groups(std::vector<routing::Mac> groups);

    [[nodiscard]] DeviceState state() const noexcept;

    // A lost device needs one reset(), which closes it.
    [[nodiscard]] bool awaits_reset() const noexcept { return !lost_as_ && is_broken(state()); }

    // First step of a reset; call it when no lcore uses the port. Returns a new Port that owns the
    // device and the handoff rings; this one keeps only its description. A reset may take seconds,
    // so another thread calls reset() on the new Port. The new Port replaces this one even if
    // reset() fails.
    [[nodiscard]] std::unique_ptr<Port> hand_over();
    // Resets, configures and starts the device, or opens it again if its interface was replaced. A
    // lost device is closed and released, and one that needs only a restart is stopped instead of
    // reset. After a failure, state() tells whether to retry.
    [[nodiscard]] std::expected<void, std::string> reset();
    // Runs DPDK's timers, which some drivers use to check their device (ena). Call it often, on the
    // main lcore.
    void run_timers() const noexcept;

    // Totals since open(). They stand still while the device does not work.
    [[nodiscard]] PortStats stats() noexcept;
    // The same for the driver's xstats. A NIC may have to ask its firmware, so another thread reads
    // them, and a later call returns the result. Call it regularly.
    [[nodiscard]] const Xstats& xstats();

    // Sockets that become readable when frames arrive. Empty if the device must be polled.
    [[nodiscard]] const std::vector<int>& sockets() const noexcept {
        return sockets_.descriptors();
    }

    // The same for a socket port, whose queues have sockets of their own. By receive queue.
    [[nodiscard]] std::vector<std::vector<int>> queue_sockets() const;

    // `worker` counts from 0 and is below the tx_queues given to open().
    [[nodiscard]] TxAssignment tx_assignment(unsigned worker) const noexcept;

  private:
    explicit Port(const PortOptions& options);

    [[nodiscard]] bool is_tap() const noexcept { return traits_->prefix == "net_tap"; }

    [[nodiscard]] bool is_vhost() const noexcept { return traits_->prefix == "net_vhost"; }

    [[nodiscard]] bool is_nic() const;
    [[nodiscard]] std::expected<void, std::string> prepare_absent();
    [[nodiscard]] std::expected<void, std::string> make();
    [[nodiscard]] std::expected<void, std::string> probe();
    [[nodiscard]] std::expected<void, std::string> configure();
    [[nodiscard]] std::expected<void, std::string> set_spreading(const rte_eth_dev_info& info,
                                                                 rte_eth_conf& conf);
    [[nodiscard]] std::expected<void, std::string> set_up(const rte_eth_dev_info& info,
                                                          const rte_eth_conf& conf);
    // Chooses the limits to try after `error`. False if there are none.
    [[nodiscard]] bool lower_limits(const std::string& error);
    [[nodiscard]] std::expected<void, std::string> set_addresses();

    [[nodiscard]] ReceiveFilters filters() const noexcept {
        return {ethdev_, options_, *habits_, traits_->takes_all};
    }

    [[nodiscard]] std::expected<void, std::string> open_sockets();
    [[nodiscard]] std::expected<void, std::string> create_handoff();
    [[nodiscard]] std::expected<void, std::string> reset_device(bool only_restart);
    // Closes the device and makes it again, with the transmit queues that workers were set up with.
    [[nodiscard]] std::expected<void, std::string> remake();
    [[nodiscard]] std::string named(const std::string& text) const;
    void close();
    // Calls rte_eth_dev_start, _stop or _close on the thread that the driver needs.
    int call_device(int (*call)(std::uint16_t));

    PortOptions options_;
    DeviceString device_;
    const DriverTraits* traits_;
    const Habits* habits_;  // by the name that the driver reports
    std::string driver_;
    std::uint16_t ethdev_ = kNoEthdev;
    routing::Mac mac_;
    PeerLoss peer_loss_ = PeerLoss::no_peer;
    std::uint16_t workers_ = 1;
    std::uint16_t rx_queues_ = 1;
    std::uint16_t filled_queues_ = 0;  // 0: unknown
    std::uint16_t tx_queues_ = 1;
    std::uint16_t rx_descriptors_ = 0;
    std::uint16_t tx_descriptors_ = 0;
    std::shared_ptr<DeviceSetup> setup_;
    std::string refusal_;
    int fec_error_ = 0;
    bool rss_ = false;
    bool rx_checksum_ = false;
    bool started_ = false;
    bool stopped_once_ = false;
    bool has_spare_queues_ = false;
    std::optional<DeviceState> lost_as_;  // set once the Port has given its device up for good
    std::unique_ptr<QueueCallbacks> host_vlan_;  // see ReceiveFilters::ignore_host_vlan()
    std::unique_ptr<LinkMonitor> link_monitor_;  // only for started NICs
    std::unique_ptr<VhostQueues> vhost_;         // only for vhost ports
    DeviceCounters counters_;
    PacketSockets sockets_;                    // only for af_packet ports
    LearnedMtu learned_mtu_;                   // from the same
    XdpSockets xdp_sockets_;                   // only for af_xdp ports
    std::unique_ptr<SocketDevice> udp_;        // only for socket ports
    std::optional<InterfaceWatch> interface_;  // only for ports on an existing kernel interface
    std::uint32_t interface_life_ = 0;         // of the interface that the device has open
    std::vector<rte_ring*> handoff_;           // by transmit queue; null: only one worker uses it
};

// Like Port::open(), for a device that this or another process may have closed a moment ago.
[[nodiscard]] std::expected<std::unique_ptr<Port>, std::string> open_when_free(
    const PortOptions& options);

}  // namespace posthaste::dataplane
