// SPDX-License-Identifier: BSD-3-Clause
// Parses device strings, and lists what each DPDK driver needs.
//
// Port (dataplane/ports/port.h) probes the devices. Control thread only.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <tl/expected.hpp>
#include <vector>

namespace posthaste::dataplane {

// How a driver finds its peer again after the peer has gone.
enum class PeerLoss : std::uint8_t {
    no_peer,    // the device has no peer; link depends on the cable
    by_itself,  // the driver reconnects itself (vhost)
    restart,    // stop and start until link is back (memif)
    reopen,     // remove and probe again (virtio_user)
};

struct DriverTraits {
    std::string_view prefix;  // of the device or driver name
    PeerLoss peer_loss = PeerLoss::no_peer;
    // The device has as many transmit queues as receive queues, whatever the number of workers.
    // Either the driver requires it (tap), or the peer does (memif: a client may not have more
    // rings than the server), or queues are created in pairs.
    bool paired_queues = false;
    // The driver distributes frames over all its queues, so all must be polled.
    bool polls_all = false;
    // Frames of one flow stay on one queue without RSS. The kernel or the peer chooses the queue.
    bool spreads = false;
    // The driver reports a maximum frame of 1518 bytes, but carries any frame that fits its
    // buffers. The MTU of the kernel interface counts, if there is one.
    bool understates_mtu = false;
    // The MAC address that the device reports cannot be used. It is new in each process (memif,
    // virtio_user), the same in every process (vhost), zero (ring, null), or that of the kernel's
    // end of the link (tap).
    bool needs_address = false;
    // The driver talks to its peer on EAL's interrupt thread, without a lock against start, stop
    // and close.
    bool needs_interrupt_thread = false;
    // The device receives all frames, whatever their destination address. So a configured MAC
    // address needs no filter.
    bool takes_all = false;
    // Received frames may have a partial UDP checksum, which the sending kernel or program left to
    // an offload that does not exist here.
    bool partial_checksums = false;
    // The driver checks its device in a DPDK timer, so Port::run_timers() must be called.
    bool needs_timers = false;
    // The driver does not free the buffers in its rings when it closes a device (af_xdp in 22.11).
    bool keeps_buffers = false;
};

// `name` is the name of a software device, or of a card's driver after probing. Unknown drivers get
// the defaults.
[[nodiscard]] const DriverTraits& traits_of(std::string_view name) noexcept;

class DeviceString {
  public:
    // "net_af_packet0,iface=veth0" or "0000:03:00.0".
    explicit DeviceString(std::string_view text);

    [[nodiscard]] const std::string& name() const noexcept { return name_; }

    [[nodiscard]] const std::string& arguments() const noexcept { return arguments_; }

    [[nodiscard]] bool pci() const noexcept { return pci_; }

    // PCI devices that a software device uses: the slaves of net_bonding0.
    [[nodiscard]] std::vector<std::string> pci_parts() const;

    // The value of an argument. PCI addresses are in the format of name(): "AF:00.0" becomes
    // "0000:af:00.0".
    [[nodiscard]] std::optional<std::string> value(std::string_view key) const;
    [[nodiscard]] bool flag(std::string_view key) const;  // "1" or "yes"
    // Adds key=value unless the key exists.
    void complete(std::string_view key, const std::string& value);

  private:
    std::string name_;
    std::string arguments_;
    bool pci_ = false;
};

// Adds arguments whose defaults would be wrong: queue pairs, and buffers for a large MTU.
void complete_arguments(DeviceString& device, unsigned queues, unsigned mtu, unsigned descriptors);

// The frames that can wait at one receive queue of a device with complete arguments. 0: the device
// makes frames when it is polled, or reads them from a file, so that none ever waits.
[[nodiscard]] std::uint32_t receive_ring_frames(const DeviceString& device, unsigned descriptors);

// True if received frames may be chains of mbufs.
[[nodiscard]] bool gives_chains(const DeviceString& device);

// True if the device waits for peers to connect, on a socket file or (memif) an abstract socket.
[[nodiscard]] bool listens(const DeviceString& device);
// The Unix socket file that the device listens on, if any.
[[nodiscard]] std::optional<std::string> listening_socket(const DeviceString& device);
// The Unix socket file that the device connects to when it is probed, if any.
[[nodiscard]] std::optional<std::string> backend_socket(const DeviceString& device);

enum class SocketState : std::uint8_t { absent, stale, live, other_file, unreachable };

// Checks the socket. The listener does not see a connection.
[[nodiscard]] SocketState probe_socket(const std::string& path) noexcept;
// Removes `path` if it is a socket without a listener. True: the path does not exist now.
[[nodiscard]] bool remove_stale_socket(const std::string& path) noexcept;

// Sets the MTU of the kernel interface behind the device, if there is one.
[[nodiscard]] tl::expected<void, std::string> set_interface_mtu(const DeviceString& device,
                                                                unsigned mtu);

// The existing kernel interface that the device sends and receives on, if any. Drivers of such
// devices always report link up.
[[nodiscard]] std::optional<std::string> interface_of(const DeviceString& device);

// Checks that the interface, file or directory in the device string exists, before the driver is
// probed.
[[nodiscard]] tl::expected<void, std::string> check_prerequisites(const DeviceString& device);

}  // namespace posthaste::dataplane
