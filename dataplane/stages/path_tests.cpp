// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/stages/path_tests.h"

#include "dataplane/burst/fabric_sources.h"
#include "dataplane/burst/path_replies.h"
#include "dataplane/stages/answer.h"
#include "dataplane/stages/segments.h"
#include "routing/identity/path_proofs.h"

namespace posthaste::dataplane {

namespace {

// Path tests and their replies can carry a proof: a keyed hash that covers the tested router's id.
// Returns the id that this frame's proof must cover; 0 if the frame needs no proof.
std::uint64_t router_to_prove(const routing::WireHeader& header,
                              std::span<const std::uint8_t> payload,
                              const ForwardingState& forwarding) noexcept {
    const bool is_about_detour = (header.message >> PathReplies::kCountBits & 3) == 1;
    if (forwarding.path_proofs == nullptr || is_about_detour) {
        return 0;
    }
    if (header.type == static_cast<std::uint8_t>(routing::Type::path_test)) {
        return routing::PathProofs::has_proof(payload) ? forwarding.path_proofs->own_id() : 0;
    }
    const std::size_t adjacency = header.message >> PathReplies::kAdjacencyShift;
    const bool is_reply = header.type == static_cast<std::uint8_t>(routing::Type::path_reply);
    return is_reply && adjacency < forwarding.tested_routers.size()
               ? forwarding.tested_routers[adjacency]
               : 0;
}

// Checks that a frame comes from a router of the cluster: by its keyed hash (proof) if it needs
// one, otherwise by its source address. Replies to a path test with a valid proof. Returns false if
// the frame must be dropped.
bool admit_router(Burst& burst,
                  unsigned lane,
                  const ForwardingState& forwarding,
                  routing::TagHash& hash,
                  TxBacklog& tx) noexcept {
    const routing::FrameView& view = burst.view[lane];
    const std::span frame = first_segment(burst.frame[lane]);
    const routing::WireHeader& header = header_in(burst, lane);
    const std::span payload =
        frame.first(std::min<std::size_t>(frame.size(), routing::frame_end(view)))
            .subspan(std::size_t{view.message} + view.header_bytes);
    FabricSources& sources = *forwarding.fabric_sources;
    const FabricSources::Key source = sources.key_of(routing::outer_source(frame.data(), view).ip);
    routing::PathProofs::Subject subject{static_cast<routing::Type>(header.type),
                                         router_to_prove(header, payload, forwarding),
                                         header.conversation,
                                         header.message};
    if (subject.router == 0) {
        return sources.has(source);
    }
    const auto key = forwarding.path_proofs->verify(payload, subject, hash);
    if (!key) {
        burst.path_tests.clear(lane);  // must not count as a test from a real router
        return false;
    }
    sources.add(source);
    if (burst.path_tests.has(lane)) {
        subject.type = routing::Type::path_reply;
        answer_request(
            burst, lane, subject.type, tx, forwarding.path_proofs->make(subject, hash, *key));
    }
    return true;
}

}  // namespace

void check_routers(Burst& burst,
                   const ForwardingState& forwarding,
                   routing::TagHash& hash,
                   std::span<TxBacklog> tx) noexcept {
    if (forwarding.fabric_sources == nullptr || burst.origin != Origin::received ||
        forwarding.ports[burst.ingress].role != Role::fabric) {
        return;
    }
    for (const unsigned lane : burst.live | burst.punted) {
        if (burst.view[lane].kind != routing::FrameKind::neighbour &&
            !admit_router(burst, lane, forwarding, hash, tx[burst.ingress])) {
            burst.punted.clear(lane);
            burst.live.set(lane);
            burst.drop(lane, routing::Drop::foreign_router);
        }
    }
}

void answer_path_tests(Burst& burst, std::span<TxBacklog> tx) noexcept {
    for (const unsigned lane : burst.live& burst.path_tests) {
        answer_request(burst, lane, routing::Type::path_reply, tx[burst.ingress]);
    }
}

void note_path_replies(const Burst& burst, const ForwardingState& forwarding) noexcept {
    for (const unsigned lane : burst.punted) {
        if (burst.punt_class[lane] != PuntClass::path_reply || forwarding.path_replies == nullptr) {
            continue;
        }
        const auto& header = *reinterpret_cast<const routing::WireHeader*>(
            first_segment(burst.frame[lane]).data() + burst.view[lane].message);
        if (header.type == static_cast<std::uint8_t>(routing::Type::path_reply)) {
            forwarding.path_replies->note(header.conversation, header.message);
        }
    }
}

}  // namespace posthaste::dataplane
