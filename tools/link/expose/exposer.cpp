// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/expose/exposer.h"

#include <algorithm>

#include "tools/link/base/log.h"

namespace posthaste::link {

Exposer::Exposer(const RoleContext& context,
                 std::string name,
                 IdList allowed,
                 std::unique_ptr<Server> server,
                 std::size_t streams_max)
    : context_(context),
      name_(std::move(name)),
      allowed_(std::move(allowed)),
      server_(std::move(server)),
      streams_max_(streams_max),
      connections_(context.for_connections(*this)) {
    // QUIC allows more, so that a caller hears why a stream is refused.
    connections_.accept_callers(2 * streams_max + 100);
    server_->on_health = [this] { follow_health(); };
    context_.agent.on.request = [this](const ph_message& request) { answer(request); };
    context_.agent.on.offers_changed = [this](ph_error error) { offer_answered(error); };
}

Exposer::~Exposer() {
    context_.agent.on.request = nullptr;
    context_.agent.on.offers_changed = nullptr;
    close();
}

void Exposer::start() {
    started_ = true;
    follow_health();
}

void Exposer::follow_health() {
    if (!started_ || draining_ || !server_->fault()) {
        return;
    }
    announced_ = false;
    if (server_->is_up()) {
        offered_ = true;
        if (const ph_error error = context_.agent.offer(name_); error != PH_OK) {
            offer_answered(error);
        }
        return;
    }
    if (std::exchange(offered_, false)) {
        context_.agent.withdraw(name_);
    }
    say("not offering " + name_ + ": " + *server_->fault());
}

void Exposer::offer_answered(ph_error error) {
    if (!offered_ || draining_ || error == PH_CLOSED) {
        return;
    }
    if (error != PH_OK) {
        const std::string reason = context_.agent.take_reason();
        say("the router refuses the name " + name_ + ": " +
            (reason.empty() ? ph_error_text(error) : reason) +
            "; choose another name, or give the tenant's --secret-file");
        context_.quit(1);
    } else if (!std::exchange(announced_, true)) {
        say("offering " + name_ + " as " + context_.agent.id().to_text());
    }
}

void Exposer::answer(const ph_message& request) {
    const std::string_view data(reinterpret_cast<const char*>(request.data), request.bytes);
    if (data != kQuestion) {
        context_.agent.reply(
            request, "this agent carries streams; use posthaste-link connect", true);
    } else if (draining_ || !server_->is_up()) {
        context_.agent.reply(request, draining_ ? "it drains" : "its server is down", true);
    } else {
        context_.agent.reply(request, kAnswer, false);
    }
}

bool Exposer::admit(Connection& connection) {
    if (allowed_.has(*connection.listed_as())) {
        return true;
    }
    complain("refused " + connection.listed_as()->to_text() + ": it is not in " + allowed_.path() +
             "; to allow it, add its id there and send SIGHUP");
    connection.close({Code::not_listed});
    return false;
}

void Exposer::proven(Connection& connection) {
    if (!admit(connection)) {
        return;
    }
    std::size_t others = 0;
    for (const std::shared_ptr<Connection>& other : connections_.all()) {
        if (other.get() != &connection && other->is_ready()) {
            // A caller has one connection. It has given the other one up, or has restarted.
            if (other->peer() == connection.peer()) {
                other->close({Code::reset});
            } else {
                ++others;
            }
        }
    }
    if (others >= Connections::kConnectionsMax) {
        complain("refused a caller: " + counted(others, "caller") +
                 " are connected; start another provider");
        connection.close({Code::full});
    }
}

void Exposer::lost(Connection& connection, std::size_t streams) {
    const Ending& ending = *connection.ending();
    const std::string caller = connection.listed_as().value_or(connection.peer()).to_text();
    if (streams != 0 && ending.code != Code::done && ending.code != Code::stopped) {
        complain("reset " + counted(streams, "stream") + " of " + caller + ": " + ending.text);
    } else if (!connection.listed_as() && ending.code != Code::done) {
        complain("no connection with " + caller + ": " + ending.text);
    }
}

std::optional<Code> Exposer::refusal() const {
    if (draining_) {
        return Code::draining;
    }
    if (!server_->is_up()) {
        return Code::server_down;
    }
    if (calls_.size() >= streams_max_) {
        complain("refused a stream: the limit of " + counted(streams_max_, "stream") +
                 " is reached; raise --max-streams, or start another provider");
        return Code::full;
    }
    return std::nullopt;
}

void Exposer::stream_opened(Connection& connection, std::shared_ptr<Stream> stream) {
    if (const std::optional<Code> code = refusal()) {
        stream->abort(*code);
        return;
    }
    const auto call = calls_.emplace(calls_.end());
    call->caller = *connection.listed_as();
    call->stream = std::move(stream);
    call->stream->on_change([this, call] { await_opening(call); });
    await_opening(call);
}

void Exposer::await_opening(CallPlace call) {
    Stream& stream = *call->stream;
    if (stream.end()) {
        end(call, Code::reset);
    } else if (call->attempt || (stream.received().empty() && !stream.is_complete())) {
        return;
    } else if (stream.received().empty() || stream.received().front() != kOpen) {
        end(call, Code::reset);
    } else {
        stream.consume(1);
        call->attempt = server_->open(
            call->caller, [this, call](auto endpoint) { join(call, std::move(endpoint)); });
    }
}

void Exposer::join(CallPlace call, tl::expected<std::unique_ptr<Endpoint>, Code> endpoint) {
    call->attempt.reset();
    if (!endpoint) {
        end(call, endpoint.error());
        return;
    }
    call->stream->write({&kAccepted, 1});
    call->relay.emplace(
        std::move(*endpoint), call->stream, false, [this, call](const Relay::Result&) {
            end(call, Code::reset);
        });
}

void Exposer::end(CallPlace call, Code code) {
    call->stream->abort(code);
    calls_.erase(call);
    context_.less_work();
}

void Exposer::reload() {
    allowed_.reload();
    for (const std::shared_ptr<Connection>& connection : connections_.all()) {
        if (connection->is_ready()) {
            static_cast<void>(admit(*connection));
        }
    }
}

void Exposer::drain() {
    draining_ = true;
    context_.agent.drain();
}

void Exposer::close() {
    draining_ = true;
    connections_.close_all(calls_.empty());
    for (const Call& call : calls_) {
        call.stream->abort(Code::reset);
    }
    calls_.clear();
}

}  // namespace posthaste::link
