// SPDX-License-Identifier: BSD-3-Clause
// Streams: searches messages fragment by fragment, with the result of one search of the whole.
//
// Hyperscan allocates memory when it opens a stream. So all streams are opened in advance, and a
// message takes a slot that has one for each RuleGroup. One thread uses them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "routing/base/fair_shares.h"
#include "routing/policy/rule_scanner.h"

namespace posthaste::routing {

class Streams {
  public:
    using Slot = std::uint32_t;
    static constexpr Slot kNoSlot = UINT32_MAX;
    static constexpr std::size_t kSlotsMax = 8'192;
    static constexpr std::uint64_t kNoHeaders = UINT64_MAX;

    // The fragment of a message whose turn it is.
    struct Piece {
        RuleScanner::Bytes bytes;
        std::uint64_t offset = 0;             // in the message
        std::uint64_t data_end = kNoHeaders;  // where the message's headers begin
        bool is_last = false;
        RuleScanner::Bytes headers;  // if they begin in this piece: all of texts_of_headers()
    };

    // Opens as many slots as fit into `bytes`, at least one for each port.
    Streams(RuleScanner& scanner, std::size_t bytes, unsigned ports);

    // False: Hyperscan had no memory.
    [[nodiscard]] bool is_open() const noexcept { return is_open_; }

    [[nodiscard]] bool has_room(std::uint16_t port) const noexcept {
        return shares_.may_add(port, 1, used());
    }

    // Needs has_room().
    [[nodiscard]] Slot take(std::uint16_t port) noexcept;
    void give_back(std::uint16_t port, Slot slot) noexcept;

    // What it finds is added to the findings of the scanner.
    void search(Slot slot, PolicyDirection direction, const Piece& piece) noexcept;

    [[nodiscard]] const FairShares& shares() const noexcept { return shares_; }

    [[nodiscard]] std::size_t used() const noexcept { return shares_.places() - free_.size(); }

  private:
    enum class State : std::uint8_t {
        unused,
        open,
        skipped,  // `depth` has left out bytes: the stream is reset, and goes on at the next piece
        ended,    // the stream is reset
    };

    struct Stream {
        HyperscanStream handle;
        State state = State::unused;
        std::uint8_t byte_before = 0;      // the next piece, if skipped
        RuleKinds kinds = rule_kind::all;  // that see its next bytes
        Utf8Repair repair;
    };

    void search_group(std::size_t group, Stream& stream, const Piece& piece) noexcept;
    void resume(const RuleGroup& group, Stream& stream, RuleScanner::Bytes& part) noexcept;
    void write(const RuleGroup& group,
               Stream& stream,
               RuleScanner::Bytes bytes,
               bool ends) noexcept;
    void end_data(std::size_t group, Stream& stream, const Piece& piece) noexcept;
    void end_copy(std::size_t group,
                  const Stream& stream,
                  RuleKinds kinds,
                  RuleScanner::Bytes rest,
                  bool ends) noexcept;

    RuleScanner& scanner_;
    std::size_t groups_;
    std::vector<Stream> streams_;  // by slot, then by group
    std::vector<Stream> spares_;   // by group
    std::vector<Slot> free_;
    FairShares shares_;
    bool is_open_ = true;
};

}  // namespace posthaste::routing
