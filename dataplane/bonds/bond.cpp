// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/bonds/bond.h"

#include <poll.h>
#include <rte_dev.h>
#include <rte_devargs.h>
#include <rte_ethdev.h>

#include <algorithm>
#include <array>
#include <utility>

namespace posthaste::dataplane {

namespace {

// A member may be given as just the name of a device that EAL created for --vdev. Removes such a
// device, so that a Port can open it, and returns its full device string.
std::string take_from_eal(const std::string& name) {
    const DeviceString device(name);
    std::uint16_t ethdev = 0;
    rte_eth_dev_info info{};
    if (device.pci() || rte_eth_dev_get_port_by_name(name.c_str(), &ethdev) != 0 ||
        rte_eth_dev_info_get(ethdev, &info) != 0) {
        return name;
    }
    const rte_devargs* const given = rte_dev_devargs(info.device);
    const std::string arguments = given != nullptr && given->args != nullptr ? given->args : "";
    (void)rte_eth_dev_close(ethdev);
    (void)rte_eal_hotplug_remove("vdev", name.c_str());
    return arguments.empty() ? name : name + ',' + arguments;
}

// Discards the frames that a member received while it was out of the bond: they are too old to be
// forwarded.
void discard_received(const Port& port) {
    constexpr std::size_t kSegmentsMax = 128;
    std::array<rte_mbuf*, 32> frames;
    for (std::uint16_t queue = 0; queue < port.rx_queues(); ++queue) {
        // Limit the frames read, since more may arrive meanwhile. One entry of an af_packet ring
        // may hold a GSO batch of up to kSegmentsMax frames.
        const std::size_t most =
            port.rx_ring_frames() * (port.sockets().empty() ? 1 : kSegmentsMax);
        std::uint16_t count = 1;
        for (std::size_t taken = 0; count > 0 && taken < most; taken += count) {
            count = rte_eth_rx_burst(port.ethdev(), queue, frames.data(), frames.size());
            rte_pktmbuf_free_bulk(frames.data(), count);
        }
    }
}

bool is_repair(const MemberStep& step) {
    return step.kind == MemberStep::Kind::restart || step.kind == MemberStep::Kind::reset;
}

}  // namespace

Bond::Bond(const PortOptions& port, const BondOptions& options)
    : options_(port),
      preferred_(DeviceString(options.preferred).name()),
      mtu_(port.mtu),
      device_(options.settings) {
    // An LACP bond is promiscuous so that the bonding driver does not drop broadcasts. At a
    // failover, the driver copies the bond's mode to the new active member, whose NIC may need
    // promiscuous mode to receive frames for a virtual MAC address.
    options_.promiscuous = port.promiscuous || options.settings.lacp || !port.virtual_macs.empty();
    options_.mac = port.mac.has_value() ? port.mac : options.mac;
    options_.link_wait_ms = 0;
    options_.bond_member = true;
}

// The members need no stop here: the bonding driver stops them when device_ is destroyed.
Bond::~Bond() {
    for (const auto& member : members_) {
        member->port->finish_queries();
    }
}

std::expected<std::unique_ptr<Bond>, std::string> Bond::open(const PortOptions& port,
                                                             const BondOptions& options) {
    std::unique_ptr<Bond> bond{new Bond(port, options)};
    for (const std::string& device : options.members) {
        if (auto opened = bond->open_member(take_from_eal(device)); !opened) {
            return std::unexpected(std::move(opened).error());
        }
    }
    if (auto equal = bond->equalize_members(); !equal) {
        return std::unexpected(std::move(equal).error());
    }
    if (auto started = bond->start(); !started) {
        return std::unexpected("port " + port.name + ": " + started.error());
    }
    // Wait for a link, except with LACP, which starts only when the workers run.
    constexpr std::uint32_t kPauseMs = 5;
    for (std::uint32_t waited = 0;
         !options.settings.lacp && !bond->carries_frames() && waited < port.link_wait_ms;
         waited += kPauseMs) {
        ::poll(nullptr, 0, kPauseMs);
        bond->refresh();
    }
    return bond;
}

Bond::Done Bond::open_member(const std::string& device) {
    options_.device = device;
    auto opened = Port::open(options_);
    if (!opened) {
        return std::unexpected(std::move(opened).error());
    }
    Member& member = *members_.emplace_back(std::make_unique<Member>());
    member.port = std::move(*opened);
    const DeviceString parsed(device);
    member.shown = {.name = interface_of(parsed).value_or(parsed.name()), .device = device};
    member.on_interface = interface_of(parsed).has_value();
    member.is_preferred = parsed.name() == preferred_;
    if (model_ == nullptr) {
        model_ = member.port;
        options_.mac = model_->mac();
        options_.rx_queues = model_->rx_queues();
    }
    return {};
}

// Restricts all members to the queue counts and link settings that every member accepts, because
// the bonding driver configures them all alike.
Bond::Done Bond::equalize_members() {
    DeviceLimits common;
    for (const auto& member : members_) {
        const DeviceLimits own = member->port->accepted();
        common = {.rx_queues = std::min(common.rx_queues, own.rx_queues),
                  .tx_queues = std::min(common.tx_queues, own.tx_queues),
                  .fixed_speed = common.fixed_speed && own.fixed_speed};
    }
    for (const auto& member : members_) {
        Port& port = *member->port;
        if (auto done = port.accepted() == common ? Done{} : port.restrict_to(common); !done) {
            return done;
        }
        if (port.accepted() != common) {
            return std::unexpected(
                "port " + options_.name + ": " + member->shown.name +
                " cannot use the same queue counts as the other members; bond devices of one kind");
        }
    }
    return {};
}

std::vector<const Port*> Bond::devices() const {
    std::vector<const Port*> ports;
    ports.reserve(members_.size());
    for (const auto& member : members_) {
        ports.push_back(member->busy ? nullptr : member->port.get());
    }
    return ports;
}

Bond::Done Bond::start() {
    Done done = device_.create(options_, *model_);
    for (const auto& member : members_) {
        done = done ? hand_to_driver(*member) : done;
    }
    done = done ? device_.start(options_, *model_) : done;
    for (const auto& member : members_) {
        done = done ? take_from_driver(*member) : done;
    }
    if (!done) {
        return done;
    }
    for (const auto& member : members_) {
        member->joined = can_work(*member);
        if (!member->joined) {
            device_.remove(member->port->ethdev());
        }
        const std::vector<int>& sockets = member->port->sockets();
        sockets_.insert(sockets_.end(), sockets.begin(), sockets.end());
    }
    if (std::ranges::any_of(members_,
                            [](auto& member) { return member->port->sockets().empty(); })) {
        sockets_.clear();
    }
    refresh();
    return {};
}

Bond::Done Bond::hand_to_driver(Member& member) {
    Port& port = *member.port;
    port.stop();
    // Sets the bond's MAC address on every member. Even the first member has a different address if
    // its interface was recreated.
    rte_ether_addr address{};
    std::ranges::copy(options_.mac.value_or(port.mac()).bytes, std::begin(address.addr_bytes));
    (void)rte_eth_dev_default_mac_addr_set(port.ethdev(), &address);
    member.hooks.clear();
    if (is_lacp() && device_.settings().fast_rate &&
        !member.hooks.ask_for_fast_rate(port.ethdev(), port.tx_queues())) {
        return std::unexpected(
            std::string("DPDK refuses a transmit callback; set lacp_rate = slow"));
    }
    return device_.add(port.ethdev());
}

// Completes a member's setup after the bonding driver has started its device. Port::start() then
// only sets the receive filters again.
Bond::Done Bond::take_from_driver(Member& member) const {
    const DeviceString device(member.shown.device);
    // The bonding driver has capped a kernel interface's MTU at 1500; restore it.
    return member.port->start().and_then([&] { return set_interface_mtu(device, options_.mtu); });
}

bool Bond::can_work(const Member& member) noexcept {
    return !member.shown.is_excluded && member.port->state() == DeviceState::works &&
           (!member.on_interface || !member.port->started() || member.port->link_up());
}

// The bonding driver fails back to its preferred member. That must be the configured one, or else
// the active one, so that a returning link causes no second failover.
void Bond::update_preference() noexcept {
    if (is_lacp() || std::ranges::any_of(members_, &Member::busy)) {
        return;
    }
    auto wanted = std::ranges::find_if(
        members_, [](const auto& member) { return member->joined && member->is_preferred; });
    if (wanted == members_.end()) {
        wanted = std::ranges::find_if(members_, [this](const auto& member) {
            return member->joined &&
                   device_.status_of(member->port->ethdev()).state == MemberState::active;
        });
    }
    if (wanted != members_.end() && (*wanted)->port->ethdev() != device_.preferred()) {
        device_.prefer((*wanted)->port->ethdev());
    }
}

void Bond::refresh() noexcept {
    update_preference();
    std::uint16_t mtu = options_.mtu;
    for (const auto& member : members_) {
        MemberStatus status;
        BondMember& shown = member->shown;
        shown.device_state = member->busy ? shown.device_state : member->port->state();
        if (member->busy) {
            status.state = member->shown.status.state == MemberState::failed ? MemberState::failed
                                                                             : MemberState::no_link;
        } else if (shown.is_excluded || shown.device_state != DeviceState::works ||
                   !member->port->started()) {
            status.state = MemberState::failed;
        } else if (member->joined && can_work(*member)) {
            status = device_.status_of(member->port->ethdev());
            mtu = std::min(mtu, member->port->mtu());
        }
        shown.failures += is_usable(shown.status.state) && !is_usable(status.state) ? 1 : 0;
        shown.status = status;
    }
    mtu_ = mtu;
}

// True if any member is active or on standby. A standby member counts, since the bonding driver may
// be about to fail over to it.
bool Bond::carries_frames() const noexcept {
    return std::ranges::any_of(
        members_, [](const auto& member) { return is_usable(member->shown.status.state); });
}

PortStats Bond::stats(std::size_t member) noexcept {
    Member& one = *members_[member];
    if (!one.busy) {
        one.stats = one.port->stats();
    }
    return one.stats;
}

const Xstats& Bond::xstats(std::size_t member) {
    Member& one = *members_[member];
    if (!one.busy) {
        one.xstats = one.port->xstats();
    }
    return one.xstats;
}

PortStats Bond::stats() noexcept {
    PortStats sum;
    for (std::size_t member = 0; member < members_.size(); ++member) {
        const PortStats one = stats(member);
        for (const auto count : {&PortStats::rx_frames,
                                 &PortStats::rx_bytes,
                                 &PortStats::rx_missed,
                                 &PortStats::rx_errors,
                                 &PortStats::rx_no_mbuf,
                                 &PortStats::tx_frames,
                                 &PortStats::tx_bytes,
                                 &PortStats::tx_errors}) {
            sum.*count += one.*count;
        }
    }
    return sum;
}

std::optional<std::uint32_t> Bond::link_mbps(std::size_t member) const noexcept {
    const Member& one = *members_[member];
    return one.busy ? std::nullopt : link_mbps_of(*one.port);
}

std::optional<std::uint32_t> Bond::link_mbps() const noexcept {
    std::uint32_t sum = 0;
    for (std::size_t member = 0; member < members_.size(); ++member) {
        const bool active = members_[member]->shown.status.state == MemberState::active;
        sum += active ? link_mbps(member).value_or(0) : 0;
    }
    return sum == 0 ? std::nullopt : std::optional(sum);
}

void Bond::set_groups(std::vector<routing::Mac> groups) {
    options_.groups = std::move(groups);
    for (const auto& member : members_) {
        if (!member->busy) {
            member->port->set_groups(options_.groups);
        }
    }
}

void Bond::run_timers() const noexcept {
    for (const auto& member : members_) {
        if (!member->busy) {
            member->port->run_timers();
        }
    }
}

void Bond::request_repair(std::size_t member, DeviceState need) noexcept {
    if (const Member& one = *members_[member]; !one.busy) {
        change_device_state(one.port->ethdev(), DeviceState::works, need);
    }
}

void Bond::set_excluded(std::size_t member, bool excluded) noexcept {
    members_[member]->shown.is_excluded = excluded;
}

// Removing a failed member from the bond (`leave`) comes before all other steps, since frames are
// lost until it has left.
std::optional<MemberStep> Bond::next_step(std::uint64_t now_ms) const noexcept {
    std::optional<MemberStep> step;
    for (std::size_t i = 0; i < members_.size(); ++i) {
        const Member& member = *members_[i];
        if (member.joined && !can_work(member)) {
            return MemberStep{MemberStep::Kind::leave, i};
        }
        if (member.joined || now_ms < member.retry_at_ms) {
            continue;
        }
        const DeviceState state = member.port->state();
        if (state == DeviceState::needs_restart) {
            step = MemberStep{MemberStep::Kind::restart, i};
        } else if (member.port->awaits_reset()) {
            step = MemberStep{MemberStep::Kind::reset, i};
        } else if (can_work(member)) {
            step = MemberStep{MemberStep::Kind::join, i};
        } else if (member.shown.is_excluded && state == DeviceState::works &&
                   member.port->started()) {
            step = MemberStep{MemberStep::Kind::stop, i};
        }
    }
    return step;
}

bool Bond::lcores_may_poll_leavers() const noexcept {
    return !is_lacp() &&
           std::ranges::none_of(members_, [](const auto& member) { return member->joined; });
}

void Bond::begin(const MemberStep& step) {
    Member& member = *members_[step.member];
    member.busy = true;
    if (is_repair(step)) {
        // Move the device to a new Port for the repair. Another thread runs the repair, and must
        // not change the old Port, which model() may return.
        member.port = member.port->hand_over();
    }
}

Bond::Done Bond::run(const MemberStep& step) {
    Member& member = *members_[step.member];
    if (step.kind == MemberStep::Kind::leave) {
        device_.remove(member.port->ethdev());
        return {};
    }
    if (step.kind == MemberStep::Kind::stop) {
        member.port->stop();
        return {};
    }
    if (is_repair(step)) {
        member.hooks.clear();
        return member.port->reset();
    }
    if (member.port->started()) {
        discard_received(*member.port);
    }
    Done done = hand_to_driver(member);
    if (done) {
        done = take_from_driver(member);
        if (!done) {
            device_.remove(member.port->ethdev());
        }
    }
    return done;
}

void Bond::end(const MemberStep& step, bool succeeded, std::uint64_t now_ms) {
    Member& member = *members_[step.member];
    member.busy = false;
    member.shown.device_state = member.port->state();
    member.joined = succeeded && step.kind == MemberStep::Kind::join;
    member.retry_at_ms = succeeded ? 0 : now_ms + kRetryMs;
    member.port->set_groups(options_.groups);
}

}  // namespace posthaste::dataplane
