// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/base/agent.h"

#include <array>
#include <cerrno>
#include <cstring>
#include <format>
#include <ranges>

#include "tools/client/c/frames/router_text.h"
#include "tools/daemon/log.h"
#include "tools/link/base/protocol.h"

namespace posthaste::link {

namespace {

std::uint64_t in_us(Duration time) {
    return static_cast<std::uint64_t>(time / 1us);
}

std::uint64_t in_us(Time time) {
    return in_us(time.time_since_epoch());
}

Time time_of(std::uint64_t us) {
    return Time(std::chrono::microseconds(us));
}

std::vector<std::string> split_routers(const std::vector<std::string>& lists) {
    std::vector<std::string> items;
    for (const std::string& list : lists) {
        for (std::size_t at = 0, bytes = 0; at < list.size(); at += bytes + 1) {
            bytes = router_item_bytes(list.c_str() + at);
            if (bytes != 0) {
                items.push_back(list.substr(at, bytes));
            }
        }
    }
    return items.empty() ? std::vector<std::string>{"127.0.0.1"} : items;
}

// For the library: with credentials, and with the TLS files added to each wss://.
std::string addresses_to_dial(const AgentOptions& options) {
    const std::string files = options.tls_files();
    std::string list;
    for (const std::string& router : split_routers(options.routers)) {
        list += router;
        if (!files.empty() && text_begins(router.c_str(), "wss://")) {
            list += (router.find('#') == router.npos ? "#" : "") + files;
        }
        list += ", ";
    }
    return list;
}

}  // namespace

std::string AgentOptions::tls_files() const {
    std::string text;
    for (const auto& [key, file] :
         {std::pair("&ca=", ca_file), {"&cert=", cert_file}, {"&key=", cert_key_file}}) {
        text += file.empty() ? "" : key;
        for (const unsigned char each : file) {
            text += std::format("%{:02x}", each);
        }
    }
    return text;
}

std::string AgentOptions::router_list() const {
    const auto label_of = [](const std::string& router) {
        std::array<char, ROUTER_LABEL_BYTES> label{};
        return std::string(router_label(router.c_str(), label.data()));
    };
    return split_routers(routers) | std::views::transform(label_of) | std::views::join_with(',') |
           std::ranges::to<std::string>();
}

Agent::Agent()
    : readable_([this] {
          ph_sockets_read(sockets_.get());
          work_.schedule();
      }),
      work_([this] { work(); }, Turn::frames),
      due_([this] { work_.schedule(); }) {}

std::expected<void, std::string> Agent::open(const AgentOptions& options, const ph_key& key) {
    const ph_options given{
        .name = options.name.c_str(), .port = options.port, .spread = options.spread};
    const ph_identity identity{
        .secret_file = options.secret_file.empty() ? nullptr : options.secret_file.c_str(),
        .notify =
            [](void* self, ph_error what, const char* text) {
                Agent& agent = *static_cast<Agent*>(self);
                if (what == PH_INCOMPLETE) {
                    agent.why_incomplete_ = text;
                } else if (agent.core_ != nullptr && (what == PH_IDENTITY || what == PH_CONFLICT)) {
                    complain(text);  // no event follows
                } else if (what == PH_INVALID &&
                           std::string_view(text).starts_with("cannot resolve ")) {
                    agent.has_missed_names_ = true;
                } else if (what == PH_GATE_REFUSED || what == PH_NO_ANSWER) {
                    complain(std::string("no connection to ") + text);
                } else {
                    agent.reason_ = text;
                }
            },
        .context = this};
    ph_sockets* const opened =
        ph_sockets_open(addresses_to_dial(options).c_str(), &given, &identity, &key);
    if (opened == nullptr) {
        return std::unexpected(
            reason_.empty()
                ? "cannot open a UDP socket: " + error_text(errno)
                : with_cure(take_reason(), "specify the file with the tenant's secret"));
    }
    readable_.stop();
    sockets_.reset(opened);
    state_ = PH_NEW;
    core_ = ph_sockets_core(sockets_.get());
    const ph_datagram_receiver receiver{
        .datagram =
            [](void* self, const ph_datagram* datagram) {
                if (const auto& take = static_cast<Agent*>(self)->on.datagram) {
                    take(*datagram);
                }
            },
        .refusal =
            [](void* self, const ph_refusal* refusal) {
                if (const auto& take = static_cast<Agent*>(self)->on.refusal) {
                    take(*refusal);
                }
            },
        .context = this};
    ph_core_receive_datagrams(changed_core(), &receiver);
    readable_.start(ph_sockets_fd(sockets_.get()), EV_READ);
    return {};
}

std::string Agent::take_reason(ph_error error) {
    return reason_.empty() ? ph_error_text(error) : take_reason();
}

ph_core* Agent::changed_core() {
    work_.schedule();
    return core_;
}

void Agent::end() {
    ph_core_end(changed_core(), in_us(Clock::now()));
}

ph_error Agent::offer(const std::string& capability) {
    return ph_core_offer(changed_core(), capability.c_str(), in_us(Clock::now()));
}

void Agent::withdraw(const std::string& capability) {
    ph_core_withdraw(changed_core(), capability.c_str(), in_us(Clock::now()));
}

void Agent::drain() {
    ph_core_drain(changed_core(), in_us(Clock::now()));
}

Agent::Ticket Agent::await(Ticket ticket, Answered answered) {
    if (ticket != 0) {
        waiting_.emplace(ticket, std::move(answered));
    }
    return ticket;
}

Agent::Ticket Agent::ask(const ph_address& to,
                         std::string_view data,
                         Duration timeout,
                         Answered answered) {
    ph_context context{};
    context.repeat = PH_IF_GONE;  // the link's questions change nothing at a provider
    return await(ph_core_request_in(changed_core(),
                                    &to,
                                    data.data(),
                                    data.size(),
                                    &context,
                                    in_us(timeout),
                                    in_us(Clock::now())),
                 std::move(answered));
}

Agent::Ticket Agent::list_providers(const std::string& capability,
                                    Duration timeout,
                                    Listed listed) {
    return await(ph_core_known_providers(
                     changed_core(), capability.c_str(), in_us(timeout), in_us(Clock::now())),
                 [listed = std::move(listed)](ph_error error, const Id&, std::string_view data) {
                     std::vector<ph_provider> providers;
                     for (; data.size() >= sizeof(ph_provider);
                          data.remove_prefix(sizeof(ph_provider))) {
                         std::memcpy(&providers.emplace_back(), data.data(), sizeof(ph_provider));
                     }
                     listed(providers, error);
                 });
}

void Agent::forget(Ticket ticket) {
    if (waiting_.erase(ticket) != 0) {
        ph_core_forget(changed_core(), ticket, in_us(Clock::now()));
    }
}

void Agent::reply(const ph_message& request, std::string_view data, bool failed) {
    ph_core_reply(changed_core(), &request, data.data(), data.size(), failed, in_us(Clock::now()));
}

ph_error Agent::send_datagram(const ph_datagram& datagram, Time now) {
    return ph_core_send_datagram(changed_core(), &datagram, in_us(now));
}

std::size_t Agent::datagram_bytes(const Id& to) const {
    return ph_core_datagram_bytes(core_, for_library(to));
}

Time Agent::datagrams_wait_until(Time now) const {
    return time_of(ph_core_datagrams_wait_until(core_, in_us(now)));
}

void Agent::work() {
    const std::uint64_t due = ph_sockets_work(sockets_.get());
    if (due == UINT64_MAX) {
        due_.stop();
    } else {
        due_.in(time_of(due) - Clock::now());
    }
    for (ph_event event; ph_core_event(core_, &event);) {
        take(event);
        ph_free(event.message);
    }
}

void Agent::take(const ph_event& event) {
    const ph_message message = event.message != nullptr ? *event.message : ph_message{};
    if (event.kind == PH_STATE) {
        state_ = event.state;
        registered_at_ = is_registered() ? Clock::now() : registered_at_;
        if (on.state) {
            on.state(event.state, event.error);
        }
    } else if (event.kind == PH_CHANGED && on.offers_changed) {
        on.offers_changed(event.error);
    } else if (event.kind == PH_MESSAGE && ph_wants_reply(event.message)) {
        if (on.request) {
            on.request(*event.message);
        } else {
            reply(*event.message, kOffersNothing, true);
        }
    } else if (event.kind == PH_ANSWER) {
        if (const auto waiter = waiting_.extract(event.ticket)) {
            waiter.mapped()(event.error,
                            id_of(message.from),
                            {reinterpret_cast<const char*>(message.data), message.bytes});
        }
    }
}

}  // namespace posthaste::link
