// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/connect/connector.h"

#include <algorithm>
#include <cerrno>

#include "tools/daemon/log.h"

namespace posthaste::link {

Connector::Connector(const RoleContext& context, const Settings& settings, IdList trusted)
    : context_(context),
      settings_(settings),
      providers_(context, settings.name, std::move(trusted), settings.spread, [this] {
          for (Call& call : calls_) {
              if (call.opening) {
                  call.opening->look_again();
              }
          }
      }) {}

Connector::~Connector() {
    close();
}

std::expected<HostAndPort, std::string> Connector::listen(const HostAndPort& address) {
    listener_.emplace([this](Descriptor socket) { open(socket_endpoint(std::move(socket))); });
    return listener_->listen(address).transform([this] { return listener_->name(); });
}

void Connector::start() {
    if (providers_.trusted().path().empty() && !settings_.trusts_anyone) {
        say("warning: anyone who may offer " + settings_.name +
            " can answer; list its providers with --trust FILE");
    }
    if (!listener_) {
        context_.report_start();
        open(standard_endpoint());
        return;
    }
    const std::string address = listener_->name().to_text();
    if (!listener_->is_loopback()) {
        say("warning: anyone who reaches " + address +
            " calls with this key, and that connection is not encrypted; prefer 127.0.0.1");
    }
    listener_->start();
    say("listening on " + address + " for " + settings_.name + " as " +
        context_.listed_as.to_text());
    context_.report_start();
}

// While our own router is away, a new stream would fare no better.
bool Connector::displace_silent() {
    const Time now = Clock::now();
    const auto silent = std::ranges::find_if(calls_, [now](const Call& call) {
        return call.connection && call.connection->is_silent(now);
    });
    if (silent == calls_.end() || !context_.agent.is_registered()) {
        return false;
    }
    end(silent,
        false,
        "reset a stream of an unresponsive provider to admit a new one, at the limit of " +
            counted(settings_.streams_max, "stream") + "; raise --max-streams");
    return true;
}

void Connector::open(std::unique_ptr<Endpoint> endpoint) {
    // A TCP client has given up by then, and connects again. An MCP client does not.
    constexpr Duration kClientWaits = 60s;
    if (calls_.size() >= settings_.streams_max && !displace_silent()) {
        complain("refused a connection: the limit of " + counted(settings_.streams_max, "stream") +
                 " is reached; raise --max-streams");
        return;
    }
    const auto call = calls_.emplace(calls_.end());
    call->endpoint = std::move(endpoint);
    call->opening.emplace(
        context_.agent,
        providers_,
        *call->endpoint,
        Opening::Patience{settings_.timeout, listener_ ? kClientWaits : context_.silence_max},
        [this, call](auto&& accepted) { join(call, std::forward<decltype(accepted)>(accepted)); });
}

void Connector::join(CallPlace call, std::expected<Opening::Accepted, std::string> accepted) {
    call->opening.reset();
    if (!accepted) {
        end(call,
            false,
            accepted.error().empty() ? ""
                                     : "cannot reach " + settings_.name + ": " + accepted.error());
        return;
    }
    call->connection = std::move(accepted->connection);
    call->relay.emplace(std::move(call->endpoint),
                        std::move(accepted->stream),
                        accepted->input_ended,
                        [this, call](const Relay::Result& result) {
                            end(call, result.code == Code::done, failure_of(*call, result));
                        });
}

// Empty: it has ended well, or as TCP connections often do.
std::string Connector::failure_of(const Call& call, const Relay::Result& result) const {
    const std::string provider = call.connection->listed_as()->to_text();
    if (result.code == Code::done || (listener_ && result.local_error != 0)) {
        return "";
    }
    if (result.local_error != 0) {
        return "cannot use standard input or output: " + error_text(result.local_error) +
               "; keep them open until the stream ends";
    }
    if (const unsigned status = command_status(result.code); status != 0) {
        return "the command of " + settings_.name + " exited with " + status_text(status) +
               "; see the standard error of its provider " + provider;
    }
    if (const std::optional<Ending>& ending = call.connection->ending();
        ending && ending->code != Code::done) {
        return "lost the provider " + provider + " of " + settings_.name + ": " + ending->text;
    }
    if (result.code == Code::displaced || result.code == Code::no_memory) {
        return "lost a stream to " + provider + ": " + Ending::by_peer(result.code, "").text;
    }
    return listener_ ? ""
                     : "the server of " + settings_.name + " has reset the connection; see its log";
}

void Connector::end(CallPlace call, bool well, const std::string& failure) {
    if (!failure.empty()) {
        complain(failure);
    }
    calls_.erase(call);
    if (listener_) {
        context_.less_work();
    } else {
        context_.quit(well ? 0 : 1);
    }
}

void Connector::drain() {
    if (listener_) {
        listener_->close();
    }
}

void Connector::close() {
    drain();
    providers_.close(calls_.empty());
    calls_.clear();
}

}  // namespace posthaste::link
