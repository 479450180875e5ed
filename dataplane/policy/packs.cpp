// SPDX-License-Identifier: BSD-3-Clause
#include "dataplane/policy/packs.h"

#include <algorithm>
#include <optional>

#include "routing/frame/pack.h"
#include "routing/policy/pack_edit.h"

namespace posthaste::dataplane {

namespace {

class PackVerdicts {
  public:
    PackVerdicts(LaneActions& lane, routing::PolicyMask among) noexcept
        : lane_(lane),
          set_(lane.set()),
          scanner_(set_.scanner(lane.tables().worker)),
          among_(among),
          places_(lane.inbox().places()) {}

    // Scans all messages (records) in the batch, without updating the policies' counters.
    void search() noexcept {
        routing::PackReader pack(lane_.frame().payload());
        while (pack.next()) {
            const bool is_filler = pack.is_filler();
            const routing::Policy* const policy = is_filler ? nullptr : search(pack);
            if (!is_filler && (scanner_.matched() & among_) != 0) {
                places_[matching_++] = static_cast<std::uint16_t>(pack.place());
            }
            const bool is_stopped =
                policy != nullptr && policy->action != routing::PolicyAction::mirror;
            stopped_ += is_stopped ? 1 : 0;
            passing_ += is_stopped || is_filler ? 0 : 1;
            redirected_ += is_stopped && policy->action == routing::PolicyAction::redirect ? 1 : 0;
        }
    }

    void act() noexcept {
        const std::uint16_t flags = lane_.header().flags;
        const bool is_of_feed = (flags & routing::flag::part) != 0;
        if (has_failed_) [[unlikely]] {
            lane_.refuse_after_failed_scan();
        } else if (stopped_ > 0 && routing::sender_can_resend(flags)) {
            return_to_sender();
        } else if (stopped_ > 0 && (is_of_feed || routing::is_provider_pack(lane_.header()))) {
            lane_.refuse(routing::Drop::policy);  // the sender then sends each message unbatched
        } else if (matching_ > 0) {
            strike();
        }
    }

  private:
    static constexpr std::uint16_t kSendAlone = 0x8000;

    // Scans one message of the batch. Returns the policy that decides its fate, and sets rank_ to
    // that policy's index; null if no policy decides.
    const routing::Policy* search(const routing::PackReader& record) noexcept {
        scanner_.begin();
        scanner_.search(among_, record.data());
        has_failed_ |= scanner_.failed();
        return set_.decisive(scanner_.matched() & among_, rank_);
    }

    // Scans again each message (record) of the batch that matched a rule, and calls use(record,
    // action). Returns the values that `use` returned, without the nullopts.
    template <typename Use>
    std::span<const std::uint16_t> for_each_match(const Use& use) noexcept {
        std::size_t read = 0;
        std::size_t written = 0;
        for (routing::PackReader pack(lane_.frame().payload()); read < matching_ && pack.next();) {
            if (pack.place() != places_[read]) {
                continue;
            }
            ++read;
            const routing::Policy* const policy = search(pack);
            // The trace shows the last rule noted. Stop noting after the first rejected message.
            if (written == 0) {
                lane_.note_rule(scanner_.first_rule(
                    policy == nullptr ? among_ : routing::PolicyMask{1} << rank_));
            }
            const auto value =
                use(pack, policy == nullptr ? routing::PolicyAction::count : policy->action);
            if (value.has_value()) {
                places_[written++] = static_cast<std::uint16_t>(*value);
            }
        }
        return places_.first(written);
    }

    void count_action() noexcept {
        scanner_.count(among_);
        scanner_.counters(rank_).acted.add(1);
    }

    // Drops the whole batch, with an error that lists the positions of the rejected messages. The
    // sender retransmits the other messages, so their rule matches are not counted now.
    void return_to_sender() noexcept {
        const auto list =
            for_each_match([this](const routing::PackReader& record,
                                  routing::PolicyAction action) -> std::optional<unsigned> {
                if (action == routing::PolicyAction::drop) {
                    count_action();
                    return record.place();
                }
                if (action == routing::PolicyAction::redirect) {
                    return record.place() | kSendAlone;
                }
                return std::nullopt;
            });
        lane_.refuse(routing::Drop::policy, list);
    }

    [[nodiscard]] routing::WholeFrame alone(const routing::PackReader& record) noexcept {
        routing::WholeFrame frame = lane_.frame();
        std::uint8_t* const buffer = lane_.inbox().frame_buffer(1);
        frame.facts.payload_bytes = static_cast<std::uint16_t>(
            routing::write_record_alone(frame.data, lane_.view(), record, buffer) -
            frame.facts.payload_at);
        frame.data = buffer;
        return frame;
    }

    // Builds a standalone message from a redirected record of the batch. The message may have the
    // same ids as the batch. So if the rest of the batch is forwarded, the message must not ask for
    // an error, which the sender would apply to the whole batch.
    [[nodiscard]] routing::WholeFrame alone_for_redirect(
        const routing::PackReader& record) noexcept {
        const routing::WholeFrame frame = alone(record);
        if (passing_ > 0) {
            auto& header = *reinterpret_cast<routing::WireHeader*>(lane_.inbox().frame_buffer(1) +
                                                                   lane_.view().message);
            header.flags = static_cast<std::uint16_t>(header.flags & ~routing::flag::want_error);
            routing::set_payload_bytes(
                lane_.inbox().frame_buffer(1), lane_.view(), frame.facts.payload_bytes);
        }
        return frame;
    }

    // Applies a policy's action to one message (record) of the batch. Returns the record's position
    // if it must be removed from the batch.
    std::optional<unsigned> act_on(const routing::PackReader& record,
                                   routing::PolicyAction action) noexcept {
        PolicyInbox& inbox = lane_.inbox();
        switch (action) {
            case routing::PolicyAction::count:
                scanner_.count(among_);
                return std::nullopt;
            case routing::PolicyAction::mirror:
                scanner_.count(among_);
                scanner_.counters(rank_).acted.add(lane_.mirror(alone(record), rank_) ? 1 : 0);
                return std::nullopt;
            case routing::PolicyAction::drop:
                count_action();
                break;
            case routing::PolicyAction::redirect:
                // The record is counted and redirected when it re-enters the pipeline on its own.
                if (!inbox.send(inbox, alone_for_redirect(record), Revisit::ingress)) {
                    scanner_.counters(rank_).lost.add(1);
                }
                break;
        }
        return record.place();
    }

    void strike() noexcept {
        const routing::FrameFacts& facts = lane_.frame().facts;
        if (redirected_ > 0 &&
            !lane_.inbox().has_room(redirected_,
                                    redirected_ * facts.payload_at + facts.payload_bytes)) {
            return lane_.drop(routing::Drop::policy_unexamined);
        }
        const auto struck =
            for_each_match([this](const routing::PackReader& record, routing::PolicyAction action) {
                return act_on(record, action);
            });
        if (struck.empty()) {
            return;
        }
        if (passing_ == 0 && redirected_ == stopped_) {
            return lane_.drop(routing::Drop::policy_wait);
        }
        std::uint8_t* const buffer = lane_.inbox().frame_buffer(1);
        const std::uint16_t bytes =
            passing_ == 0
                ? 0
                : routing::write_pack_without(lane_.frame().data, lane_.view(), struck, buffer);
        if (bytes == 0 || !lane_.replace(buffer, bytes)) {
            lane_.refuse(routing::Drop::policy);
        }
    }

    LaneActions& lane_;
    const routing::PolicySet& set_;
    routing::RuleScanner& scanner_;
    routing::PolicyMask among_;
    std::span<std::uint16_t> places_;  // positions in the batch of messages that matched
    std::size_t matching_ = 0;
    std::size_t stopped_ = 0;
    std::size_t redirected_ = 0;  // messages that a policy redirects; also counted in stopped_
    std::size_t passing_ = 0;
    unsigned rank_ = 0;
    bool has_failed_ = false;
};

}  // namespace

void police_pack(LaneActions& lane, routing::PolicyMask among) noexcept {
    PackVerdicts verdicts(lane, among);
    verdicts.search();
    verdicts.act();
}

}  // namespace posthaste::dataplane
