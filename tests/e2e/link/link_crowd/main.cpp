// SPDX-License-Identifier: BSD-3-Clause
// link-crowd PROVIDER KEY_FILE COUNT: so many callers of one key connect one after another, and
// stay.
#include <list>
#include <string>

#include "tools/daemon/log.h"
#include "tools/link/keys.h"
#include "tools/link/quic/connections.h"

namespace posthaste::link {
namespace {

class IdleCaller final : ConnectionUser {
  public:
    IdleCaller(const Id& provider, const Keys& keys, Task& next)
        : next_(next),
          credentials_(Credentials::make(keys.own, keys.owner).value()),
          connections_({agent_, credentials_, *this, keys.listed_as(), 600s}) {
        agent_.on.state = [this, provider](ph_state state, ph_error) {
            if (state == PH_REGISTERED && !connection_) {
                connection_ = connections_.dial(provider);
            }
        };
        if (const auto opened = agent_.open({}, keys.own); !opened) {
            say(opened.error());
        }
    }

  private:
    void proven(Connection&) override { next_.schedule(); }

    void stream_opened(Connection&, std::shared_ptr<Stream>) override {}

    void lost(Connection& connection, std::size_t) override { say(connection.ending()->text); }

    Task& next_;
    Agent agent_;
    Credentials credentials_;
    Connections connections_;
    std::shared_ptr<Connection> connection_;
};

void run(const Id& provider, const std::string& key_file, std::size_t count) {
    std::list<IdleCaller> callers;
    Task next([&] {
        if (callers.size() < count) {
            callers.emplace_back(provider, Keys::open(key_file, Keys::Claim::never).value(), next);
        }
    });
    next.schedule();
    ev_run(EV_DEFAULT);
}

}  // namespace
}  // namespace posthaste::link

int main(int count, char** words) {
    const auto provider = count == 4 ? posthaste::link::Id::from_text(words[1]) : std::nullopt;
    if (!provider) {
        return 2;
    }
    posthaste::link::run(*provider, words[2], std::stoul(words[3]));
}
