// SPDX-License-Identifier: BSD-3-Clause
// ControlLoop: the cycle of the control thread.
//
// It takes punted frames from the lcores and drives neighbours, registrations, leases and ports.
// It then publishes the changes to the Fib and the ForwardingState. It never blocks, and the
// work of a cycle is bounded.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <tl/expected.hpp>
#include <vector>

#include "controlplane/router.h"
#include "dataplane/stages/punt.h"
#include "dataplane/trace/recording.h"

struct rte_mbuf;

namespace posthaste::controlplane {

class ControlLoop {
  public:
    explicit ControlLoop(Router& router) : router_(router) {}

    // Runs one cycle. True: there is more to do at once.
    bool do_work(std::uint64_t now_ms);
    // Whether work is due within milliseconds or waits for a thread that does not wake this one.
    [[nodiscard]] bool is_work_pending() const;
    // Publishes changes of the Rib and of the neighbours to the lcores.
    void publish(std::uint64_t now_ms);
    // Events of the route plane since the last call.
    [[nodiscard]] std::vector<gossip::claims::Event> take_route_events();
    // Loads the agents of the store into Rib and Fib. Call it before the workers start. An error
    // ends the start.
    [[nodiscard]] tl::expected<void, std::string> load_agents(std::uint64_t now_ms);
    // Drops, counts and frees all frames that still wait. Call it after the workers have
    // stopped.
    void drop_everything();

  private:
    [[nodiscard]] unsigned serve_punts(std::uint64_t now_ms);
    void serve(unsigned worker, const dataplane::Punted& punted, std::uint64_t now_ms);
    void serve_neighbour(const dataplane::Punted& punted, std::uint64_t now_ms);
    void serve_path_reply(const dataplane::Punted& punted, std::uint64_t now_ms);
    void test_paths(std::uint64_t now_ms);
    void send_path_test(const PathTests::Test& test);
    void note_path(const PathTests::Change& change);
    void note_path(const PathTests::SizeChange& change);
    void serve_shared_addresses(std::uint64_t now_ms);
    void note_shared_address(std::uint16_t port);
    void serve_registration(unsigned worker, const dataplane::Punted& punted, std::uint64_t now_ms);
    void serve_tried_registrations(std::uint64_t now_ms);
    void serve_contests(std::uint64_t now_ms);
    void send_probe(const OwnershipOutput::Probe& probe);
    void answer_copy(std::uint16_t port,
                     std::span<const std::uint8_t> frame,
                     const ControlOutcome& outcome,
                     std::uint64_t now_ms);
    // True: the answer must wait for the store. It is then held, or discarded if there is no
    // room.
    [[nodiscard]] bool hold_answer(unsigned worker,
                                   std::uint16_t port,
                                   std::span<const std::uint8_t> answer,
                                   const ControlOutcome& outcome,
                                   std::uint64_t now_ms);
    void serve_store(std::uint64_t now_ms);
    void note_refusal();
    void note_registered(const ControlOutcome& outcome, std::uint64_t now_ms);
    void note_load(const ControlOutcome& outcome);
    void serve_capability(unsigned worker, const dataplane::Punted& punted, std::uint64_t now_ms);
    [[nodiscard]] const routing::WireHeader* message_of(unsigned worker,
                                                        const dataplane::Punted& punted,
                                                        routing::FrameView& view);
    // Whether another frame may wait. Frames that wait for a neighbour and for a route share the
    // limit, and so do the ports.
    [[nodiscard]] bool has_room_to_hold(std::uint16_t ingress);
    [[nodiscard]] routing::Drop hold_for_route(const routing::AgentId& agent,
                                               const HeldFrame& frame,
                                               std::uint64_t now_ms);
    // Handles messages that waited for other routers' answers about their agents.
    void settle_waits(std::uint64_t now_ms);
    void serve_hold(unsigned worker, const dataplane::Punted& punted, std::uint64_t now_ms);

    void apply_changes(std::uint64_t now_ms);
    // True: there is more to do at once.
    [[nodiscard]] bool serve_cluster(std::uint64_t now_ms);
    void set_unreachable(const routing::Endpoint& endpoint, std::uint64_t now_ms);
    void expire_leases(std::uint64_t now_ms);
    void drive_ports(std::uint64_t now_ms);
    void drive_port(std::uint16_t index, std::uint64_t now_ms);
    void reset_device(std::uint16_t index);
    void set_up(std::uint16_t index, bool up, std::uint64_t now_ms);
    void follow_mtu(std::uint16_t index);
    void serve_neighbour_output(std::uint64_t now_ms);
    void publish_forwarding_state();

    // Sends a frame to a worker. False: its ring is full, and the caller still owns the frame.
    [[nodiscard]] bool inject(unsigned worker,
                              rte_mbuf* frame,
                              std::uint16_t port,
                              dataplane::InjectKind kind);
    [[nodiscard]] bool try_originate(unsigned worker,
                                     std::uint16_t port,
                                     std::span<const std::uint8_t> bytes);
    void originate(std::uint16_t port, std::span<const std::uint8_t> bytes);
    void send_answer(unsigned worker, rte_mbuf* frame, std::uint16_t port, std::size_t bytes);
    // Counts a drop, and shows it to traces and captures.
    void note_drop(const dataplane::FrameSegments& frame, std::uint16_t ingress, routing::Drop why);
    void drop(rte_mbuf* frame, std::uint16_t ingress, routing::Drop why);
    // As drop(), but sends an error reply if the sender has asked for one.
    void drop_answered(rte_mbuf* frame,
                       std::uint16_t ingress,
                       routing::Drop why,
                       std::uint64_t now_ms);
    void resubmit(const HeldFrame& held, std::uint64_t now_ms);

    Router& router_;
    routing::FairShares held_;               // frames that wait, by ingress port
    std::vector<HeldFrame> waiting_frames_;  // wait until the ForwardingState has their next hop
    std::vector<gossip::claims::Event> route_events_;  // not taken yet; their number is bounded

    // What the list of paths to test depends on.
    struct PathBasis {
        std::uint64_t router_changes = 0;
        std::uint32_t ports_up = 0;
        friend bool operator==(const PathBasis&, const PathBasis&) = default;
    };

    PathBasis path_basis_;
};

}  // namespace posthaste::controlplane
