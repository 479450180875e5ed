// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/connect/opening.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>

namespace posthaste::link {

namespace {

constexpr std::size_t kEarlyMax = 64 << 10;
constexpr Duration kTick = 100ms;
constexpr Duration kSearchPause = 200ms;
constexpr Duration kFullMax = 1s;  // a place may be about to become free
// An opening leaves a provider after so long, if no bytes have gone there.
constexpr Duration kGone = 500ms;
constexpr Duration kSilent = 3s;
constexpr Duration kRouterAway = 6s;
constexpr Duration kSilentWithBytes = 10s;  // then the opening fails

}  // namespace

Opening::Opening(
    Agent& agent, Providers& providers, const Endpoint& endpoint, Patience patience, Done done)
    : agent_(agent),
      providers_(providers),
      input_(endpoint.input()),
      patience_(patience),
      done_(std::move(done)),
      readable_([this] { read_early(); }),
      update_([this] { update(); }),
      tick_([this] { update(); }) {
    update_.schedule();
    tick_.every(kTick);
}

Opening::~Opening() {
    let_go();
}

void Opening::update() {
    const Time now = Clock::now();
    if (!result_ && stream_) {
        follow_stream(now);
    }
    if (!result_ && !connection_ && !search_ && now >= search_at_ && agent_.is_registered() &&
        !providers_.awaits_successor()) {
        choose(now);
    }
    if (!result_ && connection_ && !stream_) {
        follow_connection(now);
    }
    // A stream waits as long as its provider waits for a busy server.
    if (!result_ && !stream_ && now - begun_at_ >= patience_.for_provider + patience_.for_router) {
        result_ = std::unexpected(
            !agent_.is_registered()
                ? "our router does not answer; start it, or add a second --router"
            : obstacle_ ? obstacle_->text
                        : "its provider does not accept the stream; see its standard error");
    }
    if (result_) {
        const Done tell = done_;
        tell(std::move(*result_));
    }
}

std::optional<Provider> Opening::kept() const {
    const std::optional<Provider>& kept = providers_.kept();
    return kept && !tried_.contains(kept->process) ? kept : std::nullopt;
}

void Opening::connect(const Provider& provider) {
    provider_ = provider;
    connection_ = providers_.connection_to(provider);
}

void Opening::choose(Time now) {
    const std::optional<Provider> only = kept();
    if (only && providers_.is_connected(*only)) {
        connect(*only);
        return;
    }
    providers_.seek_successor(tried_);
    // A provider that has restarted may offer another name, so the kept one is asked, too.
    searched_at_ = now;
    search_.emplace(agent_,
                    providers_.name(),
                    providers_.trusted(),
                    tried_,
                    only ? std::optional(only->offerer) : std::nullopt,
                    [this, only](const auto& found) {
                        searched(only, found);
                        search_.reset();
                        update_.schedule();
                    });
}

void Opening::searched(const std::optional<Provider>& only,
                       const std::expected<Provider, std::optional<Obstacle>>& found) {
    const Time now = Clock::now();
    if (found && providers_.trusted().has(found->service)) {
        if (only && only->process != found->process) {
            providers_.leave(*only, true);  // another process has its id now
            if (!has_same_server(*only, *found)) {
                return;
            }
        }
        // Another opening may have been faster.
        providers_.keep(*found);
        if (providers_.awaits_successor()) {
            return;
        }
        connect(kept().value_or(*found));
        search_at_ = connection_ ? search_at_ : now + kSearchPause;
        return;
    }
    if (found || !agent_.is_registered() || agent_.registered_at() > searched_at_) {
        return;  // that says nothing about the providers
    }
    if (only) {
        providers_.leave(*only, true);
        return;
    }
    obstacle_ = obstacle_ && obstacle_->is_doubt ? std::nullopt : obstacle_;
    if (const std::optional<Obstacle>& obstacle = found.error()) {
        obstacle_ = obstacle_ && !tried_.empty() ? obstacle_ : obstacle;
        all_final_ &= obstacle->is_final;
    } else if (tried_.empty()) {
        all_final_ = false;
    }
    const Duration patience = all_full_ && !tried_.empty()
                                  ? std::min(kFullMax, patience_.for_provider)
                                  : patience_.for_provider;
    if (all_final_ || now - std::max(begun_at_, agent_.registered_at()) >= patience) {
        result_ = std::unexpected(
            obstacle_ ? obstacle_->text
                      : "no provider offers that name; start 'posthaste-link expose " +
                            providers_.name() + "' and its server, or correct the name");
    }
    tried_.clear();
    all_final_ = all_full_ = true;
    search_at_ = now + kSearchPause;
}

bool Opening::seems_lost(Time now) const {
    const Liveness& liveness = connection_->liveness();
    const Duration registered = now - agent_.registered_at();
    return agent_.is_registered() &&
           (liveness.gone_for() >= kGone ||
            std::min(liveness.unexplained_silence(now), registered) >= kSilent ||
            std::min(liveness.silence(now), registered) >= kRouterAway);
}

void Opening::follow_connection(Time now) {
    if (const std::optional<Ending>& ending = connection_->ending()) {
        // A provider that was there may be there again, with its state.
        if (connection_->listed_as() && !ending->is_final && ending->code != Code::full &&
            !std::exchange(has_redialled_, true)) {
            let_go();
        } else {
            give_up_provider({ending->text, ending->is_final}, ending->code);
        }
    } else if (seems_lost(now)) {
        const Ending cause = connection_->ending_by_silence();
        if (!connection_->is_ready()) {
            connection_->close(cause);
        }
        give_up_provider({cause.text, cause.is_final}, Code::silent);
    } else if (connection_->is_ready()) {
        stream_ = connection_->open_stream();
        if (!stream_) {
            give_up_provider({refusal_text(Code::full)}, std::nullopt);
            return;
        }
        stream_->on_change([this] { update(); });
        stream_->write({&kOpen, 1});
        sends_early_ = connection_->liveness().is_fresh(now);
        if (sends_early_) {
            stream_->write(early_);
            read_early();
        }
    }
}

void Opening::follow_stream(Time now) {
    const bool may_repeat = !sends_early_ || early_.empty();
    if (!stream_->received().empty()) {
        if (stream_->received().front() != kAccepted) {
            result_ = std::unexpected(provider_.service.to_text() +
                                      " violates the protocol; check that it is a posthaste-link");
            return;
        }
        stream_->consume(1);
        stream_->write(sends_early_ ? Bytes() : early_);
        readable_.stop();
        result_ = Accepted{connection_, std::move(stream_), input_ended_};
    } else if (const std::optional<Code> code = stream_->end(); code && is_refusal(*code)) {
        const bool is_busy = *code == Code::full || *code == Code::server_busy;
        give_up_provider({refusal_text(*code)}, is_busy ? std::nullopt : code);
    } else if (code && connection_->ending() && (may_repeat || *code == Code::done)) {
        readable_.stop();
        stream_.reset();  // follow_connection() goes on
    } else if (code) {
        result_ = std::unexpected(provider_.service.to_text() + ": " +
                                  (connection_->ending()
                                       ? connection_->ending()->text
                                       : "its server has reset the connection; see its log"));
    } else if (may_repeat && seems_lost(now)) {
        give_up_provider({connection_->ending_by_silence().text}, Code::silent);
    } else if (connection_->liveness().unexplained_silence(now) >= kSilentWithBytes) {
        result_ = std::unexpected(provider_.service.to_text() + ": " +
                                  connection_->ending_by_silence().text);
    }
}

// `cause` says why later streams avoid the provider, too. It is none if the provider is only full
// or busy, because it has the state of the other streams.
//
// Only its process counts as tried. The id of a shared key passes on to another replica.
void Opening::give_up_provider(Obstacle obstacle, std::optional<Code> cause) {
    obstacle.text = provider_.service.to_text() + ": " + obstacle.text;
    all_final_ &= obstacle.is_final;
    all_full_ &= !cause;
    tried_.insert(provider_.process);
    if (cause) {
        providers_.leave(provider_, !obstacle.is_final && *cause != Code::server_down);
    }
    obstacle_ = std::move(obstacle);
    let_go();
}

void Opening::let_go() {
    readable_.stop();
    if (stream_) {
        stream_->abort(Code::reset);
    }
    stream_.reset();
    connection_.reset();
    update_.schedule();
}

void Opening::read_early() {
    std::array<std::uint8_t, kEarlyMax> buffer;
    if (!input_ended_ && early_.size() < kEarlyMax) {
        const ssize_t count = ::read(input_, buffer.data(), kEarlyMax - early_.size());
        if (count > 0) {
            early_.insert(early_.end(), buffer.begin(), buffer.begin() + count);
            stream_->write({buffer.data(), static_cast<std::size_t>(count)});
        } else if (count == 0) {
            input_ended_ = true;
        } else if (errno != EAGAIN && errno != EINTR) {
            result_ = std::unexpected<std::string>("");
            update_.schedule();
        }
    }
    if (input_ended_ || early_.size() == kEarlyMax || result_) {
        readable_.stop();
    } else {
        readable_.start(input_, EV_READ);
    }
}

}  // namespace posthaste::link
