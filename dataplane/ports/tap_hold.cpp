// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/ports/tap_hold.h"

#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <cstring>
#include <utility>

#include "routing/base/address.h"

namespace posthaste::dataplane {

namespace {

bool is_tap_device(const DeviceString& device) {
    return traits_of(device.name()).prefix == "net_tap";
}

}  // namespace

bool is_unnamed_tap(const DeviceString& device) {
    return is_tap_device(device) && device.value("iface").value_or("%d").contains('%');
}

TapHold::TapHold(const DeviceString& device) {
    if (!is_tap_device(device) || is_unnamed_tap(device)) {
        return;
    }
    ifreq attach{};
    device.value("iface").value_or("").copy(attach.ifr_name, sizeof attach.ifr_name - 1);
    attach.ifr_flags = IFF_TAP | IFF_MULTI_QUEUE;
    ifreq detach{};
    detach.ifr_flags = IFF_DETACH_QUEUE;
    descriptor_ = ::open("/dev/net/tun", O_RDWR | O_CLOEXEC);
    if (descriptor_ >= 0 && (::ioctl(descriptor_, TUNSETIFF, &attach) != 0 ||
                             ::ioctl(descriptor_, TUNSETQUEUE, &detach) != 0)) {
        ::close(std::exchange(descriptor_, -1));
    }
}

TapHold::~TapHold() {
    if (ends_persistence_) {
        ::ioctl(descriptor_, TUNSETPERSIST, 0);
    }
    if (descriptor_ >= 0) {
        ::close(descriptor_);
    }
}

DeviceString TapHold::arguments_for_probe(DeviceString device) {
    ifreq state{};
    ifreq address{};
    if (descriptor_ < 0 || ::ioctl(descriptor_, TUNGETIFF, &state) != 0 ||
        ::ioctl(descriptor_, SIOCGIFHWADDR, &address) != 0) {
        return device;
    }
    ends_persistence_ = (state.ifr_flags & IFF_PERSIST) == 0 && !device.value("persist");
    routing::Mac mac;
    std::memcpy(mac.bytes.data(), address.ifr_hwaddr.sa_data, mac.bytes.size());
    device.complete("mac", mac.to_text());
    device.complete("persist", "1");
    return device;
}

}  // namespace posthaste::dataplane
