// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/connect/providers.h"

#include "tools/link/base/log.h"

namespace posthaste::link {

Providers::Providers(
    const RoleContext& context, std::string name, IdList trusted, bool spread, Callback changed)
    : name_(std::move(name)),
      trusted_(std::move(trusted)),
      spread_(spread),
      changed_(std::move(changed)),
      connections_(context.for_connections(*this)),
      tidy_([this] { tidy(); }) {
    tidy_.every(60s);
}

void Providers::keep(const Id& provider) {
    if (!spread_ && !kept_) {
        kept_ = provider;
        if (is_connected(provider) && known_.at(provider).connection->is_ready()) {
            proven(*known_.at(provider).connection);
        }
    }
}

void Providers::leave(const Id& provider) {
    if (kept_ == provider) {
        kept_.reset();
    }
}

bool Providers::is_connected(const Id& provider) const {
    const auto found = known_.find(provider);
    return found != known_.end() && !found->second.connection->ending();
}

std::shared_ptr<Connection> Providers::connection_to(const Id& provider) {
    if (!is_connected(provider)) {
        std::shared_ptr<Connection> connection = connections_.dial(provider);
        if (!connection) {
            return nullptr;
        }
        known_[provider].connection = std::move(connection);
    }
    Known& known = known_.at(provider);
    known.used = true;
    return known.connection;
}

void Providers::proven(Connection& connection) {
    say("connected to " + connection.peer().to_text() + " for " + name_);
    changed_();
}

// The transport parameters allow a provider no stream.
void Providers::stream_opened(Connection& /*connection*/, std::shared_ptr<Stream> stream) {
    stream->abort(Code::reset);
}

void Providers::lost(Connection& /*connection*/, std::size_t /*streams*/) {
    changed_();
}

void Providers::reload() {
    trusted_.reload();
    for (const auto& [provider, known] : known_) {
        if (!trusted_.has(provider)) {
            known.connection->close(
                {Code::not_listed,
                 "it is no longer in " + trusted_.path() + "; add it again if you trust it"});
        }
    }
    if (kept_ && !trusted_.has(*kept_)) {
        kept_.reset();
    }
    changed_();
}

// Closes the connections that were not used for a minute or two.
void Providers::tidy() {
    for (auto& [provider, known] : known_) {
        if (!known.used && kept_ != provider) {
            known.connection->close({Code::done});
        }
        known.used = known.connection->streams() != 0 || known.connection.use_count() > 2;
    }
    std::erase_if(known_,
                  [](const auto& each) { return each.second.connection->ending().has_value(); });
}

}  // namespace posthaste::link
