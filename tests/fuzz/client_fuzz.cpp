// SPDX-License-Identifier: BSD-3-Clause
// Any sequence of frames, messages and pauses into the client's protocol.
//
// Input: records of one byte (bits 0-1: a frame, a message, a request, a pause; bits 2-3: the other
// agent), a length in two bytes, that many bytes. A frame gets a right magic, length and receiver.
// With bit 5 it gets the ids of the last request to the router, and so answers it.
// With bit 7, bits 0-4 are an Action instead, for the client or (bit 5) for a second core, which is
// agent 1. The two exchange frames through a minimal router that the input controls.
// Holds: what leaves are whole frames that fit a datagram, and a pause ends every wait.
#include <posthaste.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <deque>
#include <random>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "routing/base/check.h"

namespace {

constexpr std::size_t kHeader = 64;
constexpr std::size_t kToAt = 16;
constexpr std::size_t kIdsAt = 48;  // conversation and message id
constexpr std::size_t kDatagramMax = 1'452;
constexpr std::uint64_t kTimeout = 5'000'000;
constexpr std::uint8_t kMessage = 1, kQuery = 19, kQueryReply = 20, kAck = 21, kError = 22;

using Bytes = std::span<const std::uint8_t>;
using Frame = std::vector<std::uint8_t>;

// The corpus depends on these numbers, so add new ones at the end.
enum class Action {
    // On the oldest frame in flight.
    deliver,
    drop,
    delay,
    duplicate,
    corrupt,
    refuse,
    // On all frames in flight, and on those that they cause.
    deliver_all,
    // Calls of the program.
    offer,
    withdraw,
    drain,
    publish,
    stream,
    gather,
    read,
    cancel,
    reply_part,
    reply,
    finish,
    end,
};

void check_notice(void* /*context*/, ph_error /*what*/, const char* text) {
    CHECK(std::strchr(text, '\n') == nullptr);
}

constexpr ph_identity kIdentity{.notify = check_notice};
constexpr ph_options kOptions{.id = {{9}}};

// The client's random numbers. They begin anew for each input, so that a crash can be repeated.
std::minstd_rand& entropy() {
    static std::minstd_rand numbers;
    return numbers;
}

// The second core has its own random numbers, and for speed no key.
ph_core* new_peer(std::minstd_rand& numbers, std::uint64_t now) {
    const auto random = [](void* context, void* to, std::size_t bytes) {
        std::generate_n(static_cast<std::uint8_t*>(to), bytes, [context] {
            return static_cast<std::uint8_t>((*static_cast<std::minstd_rand*>(context))() >> 8);
        });
        return true;
    };
    const ph_options options{.id = {{1}}};
    const ph_host host{.crypto = {.random = random, .context = &numbers}, .notify = check_notice};
    return ph_core_new_with(&options, &host, 1, now);
}

constexpr std::array<int, 4> kPriorities{
    PH_MESSAGE_NORMAL, PH_MESSAGE_LOW, PH_MESSAGE_HIGH, PH_MESSAGE_CRITICAL};

// A payload that begins with the byte 0 to 3 selects its priority.
ph_message_priority priority_for(Bytes payload) {
    const bool selects = !payload.empty() && payload[0] < kPriorities.size();
    return static_cast<ph_message_priority>(kPriorities[selects ? payload[0] : 0]);
}

// A core and the program that uses it.
struct Agent {
    explicit Agent(ph_core* made) : core(made) { CHECK(core != nullptr); }

    ~Agent() {
        ph_free(request);
        ph_core_delete(core);
    }

    Agent(const Agent&) = delete;
    Agent& operator=(const Agent&) = delete;

    void call(Action action, Bytes bytes, std::uint64_t now) {
        const std::string text(bytes.begin(), bytes.end());
        const ph_address any = ph_with_priority(ph_to("a"), priority_for(bytes));
        const ph_address all = ph_with_priority(ph_to_all("a"), priority_for(bytes));
        if (action == Action::offer) {
            ph_core_offer(core, text.c_str(), now);
        } else if (action == Action::withdraw) {
            ph_core_withdraw(core, text.c_str(), now);
        } else if (action == Action::drain) {
            ph_core_drain(core, now);
        } else if (action == Action::publish) {
            ph_core_send(core, &all, text.data(), text.size(), PH_ONCE, now);
        } else if (action == Action::stream) {
            stream = ph_core_stream(core, &any, text.data(), text.size(), nullptr, kTimeout, now);
        } else if (action == Action::gather) {
            gather = ph_core_gather_with_priority(
                core, "a", text.data(), text.size(), nullptr, priority_for(bytes), kTimeout, now);
        } else if (action == Action::read) {
            ph_message* part = nullptr;
            ph_core_next_part(core, stream, &part, now);
            ph_free(part);
        } else if (action == Action::cancel) {
            ph_core_forget(core, text.empty() ? stream : gather, now);
        } else if (action == Action::reply_part && request && ph_core_has_room(core, request)) {
            ph_core_reply_part(core, request, text.data(), text.size(), nullptr, now);
        } else if (action == Action::reply && request) {
            ph_core_reply(core, request, text.data(), text.size(), text.starts_with('!'), now);
            ph_free(std::exchange(request, nullptr));
        } else if (action == Action::finish) {
            ph_core_finish(core, text.empty() ? kTimeout : 0, now);
        } else if (action == Action::end) {
            ph_core_end(core, now);
        }
    }

    // Keeps the latest request to a capability for the input to answer, and echoes other requests.
    void take_events(std::uint64_t now) {
        for (ph_event event; ph_core_event(core, &event); ph_free(event.message)) {
            const ph_message* const message = event.message;
            if (event.kind == PH_ANSWER && event.ticket == gather && event.error == PH_OK) {
                for (ph_gathered each; ph_core_next_gathered(core, gather, &each);) {
                    ph_free(each.answer);
                }
            } else if (message != nullptr && ph_wants_reply(message)) {
                if (*ph_capability(message) != 0) {
                    std::swap(request, event.message);
                } else {
                    ph_core_reply(core, message, message->data, message->bytes, false, now);
                }
            }
        }
    }

    ph_core* core;
    ph_message* request = nullptr;
    std::uint64_t stream = 0, gather = 0;  // the latest tickets
};

class Scene {
  public:
    void step(std::uint8_t what, Bytes bytes) {
        if ((what & 0x80) != 0) {
            act(static_cast<Action>(what & 31), (what & 0x20) != 0 ? peer_ : client_, bytes);
            settle();
            return;
        }
        const auto peer = static_cast<std::uint8_t>(1 + (what >> 2 & 3U));
        const ph_address to = ph_with_priority(ph_to_agent({{peer}}), priority_for(bytes));
        switch (what & 3U) {
            case 0:
                receive(bytes, peer, (what & 0x20) != 0);
                break;
            case 1:
                static_cast<void>(ph_core_send(client_.core,
                                               &to,
                                               bytes.data(),
                                               bytes.size(),
                                               (what & 0x10) != 0 ? PH_ACKNOWLEDGE : ph_flags{},
                                               now_));
                break;
            case 2:
                static_cast<void>(ph_core_request(
                    client_.core, &to, bytes.data(), bytes.size(), 1'000'000, now_));
                break;
            default:
                now_ += bytes.empty() ? 100'000'000 : bytes[0] * 1'000U;
                break;
        }
        settle();
    }

  private:
    struct Sent {
        Agent* from;
        Frame frame;
    };

    void act(Action action, Agent& agent, Bytes bytes) {
        if (action > Action::deliver_all) {
            agent.call(action, bytes, now_);
        } else if (action == Action::deliver_all) {
            for (int i = 0; i < 64 && !in_flight_.empty(); ++i) {
                route(Action::deliver, {});
                settle();
            }
        } else if (!in_flight_.empty()) {
            route(action, bytes);
        }
    }

    void route(Action action, Bytes bytes) {
        Sent sent = std::move(in_flight_.front());
        in_flight_.pop_front();
        if (action == Action::delay || action == Action::duplicate) {
            in_flight_.push_back(sent);
        }
        if (action == Action::delay || action == Action::drop) {
            return;
        }
        for (; action == Action::corrupt && bytes.size() >= 2; bytes = bytes.subspan(2)) {
            sent.frame[bytes[0] % sent.frame.size()] ^= bytes[1];
        }
        ph_core* const other = sent.from == &client_ ? peer_.core : client_.core;
        if (action == Action::refuse && !bytes.empty()) {
            sent.frame[4] = bytes[0];  // the error code
            respond(sent, kError, bytes.subspan(1));
        } else if (sent.frame[3] == kMessage) {
            ph_core_input(other, sent.frame.data(), sent.frame.size(), now_);
        } else if (sent.frame[3] == kQuery) {
            const std::array<std::uint8_t, 26> provider_tlv{38, 24, ph_core_id(other).bytes[0]};
            respond(sent, kQueryReply, bytes.empty() ? Bytes(provider_tlv) : bytes);
        } else {
            respond(sent, kAck, bytes);
        }
    }

    // Turns a frame into the router's response to it.
    void respond(const Sent& sent, std::uint8_t type, Bytes payload) {
        Frame frame(kHeader + payload.size());
        std::ranges::copy(payload, std::copy_n(sent.frame.begin(), kHeader, frame.begin()));
        std::copy_n(ph_core_id(sent.from->core).bytes, sizeof(ph_id), &frame[kToAt]);
        frame[2] = 0x10 | kHeader / 16;
        frame[3] = type;
        frame[10] = static_cast<std::uint8_t>(payload.size() >> 8);
        frame[11] = static_cast<std::uint8_t>(payload.size());
        ph_core_input(sent.from->core, frame.data(), frame.size(), now_);
    }

    void receive(Bytes bytes, std::uint8_t peer, bool answers) {
        std::vector<std::uint8_t> frame(std::max(kHeader, bytes.size()));
        std::copy(bytes.begin(), bytes.end(), frame.begin());
        const std::size_t header = std::clamp<std::size_t>(frame[2] & 15, 4, frame.size() / 16);
        const std::size_t payload = frame.size() - header * 16;
        frame[0] = 0x50;
        frame[1] = 0x48;
        frame[2] = static_cast<std::uint8_t>(0x10 | header);
        frame[10] = static_cast<std::uint8_t>(payload >> 8);
        frame[11] = static_cast<std::uint8_t>(payload);
        const ph_id id = ph_core_id(client_.core);
        std::memcpy(frame.data() + kToAt, &id, sizeof id);
        if (frame[3] == 1) {  // other types come from the router
            const ph_id from{{peer}};
            std::memcpy(frame.data() + 32, &from, sizeof from);
        }
        if (answers) {
            std::memcpy(frame.data() + kIdsAt, request_ids_.data(), request_ids_.size());
        }
        static_cast<void>(ph_core_input(client_.core, frame.data(), frame.size(), now_));
    }

    void settle() {
        settle(client_);
        settle(peer_);
    }

    void settle(Agent& agent) {
        CHECK(ph_core_due(agent.core, now_) >= now_);
        const std::uint8_t* datagram = nullptr;
        while (const std::size_t bytes = ph_core_output(agent.core, &datagram)) {
            CHECK(bytes >= kHeader && bytes <= kDatagramMax);
            CHECK(datagram[0] == 0x50 && datagram[1] == 0x48);
            CHECK(std::ranges::count(kPriorities, datagram[6] >> 4) == 1);
            const std::size_t header = (datagram[2] & 15U) * 16U;
            CHECK(header + (datagram[10] << 8 | datagram[11]) == bytes);
            in_flight_.push_back({&agent, Frame(datagram, datagram + bytes)});
            if (&agent == &client_ && datagram[3] != kMessage) {
                std::memcpy(request_ids_.data(), datagram + kIdsAt, request_ids_.size());
            }
        }
        agent.take_events(now_);
    }

    std::uint64_t now_ = 1'000'000;
    std::minstd_rand peer_entropy_{2};
    Agent client_{ph_core_new_as(&kOptions, &kIdentity, 2, now_)};
    Agent peer_{new_peer(peer_entropy_, now_)};
    std::deque<Sent> in_flight_;
    std::array<std::uint8_t, 16> request_ids_{};
};

}  // namespace

extern "C" int getentropy(void* buffer, std::size_t length) {
    std::generate_n(static_cast<std::uint8_t*>(buffer), length, [] {
        return static_cast<std::uint8_t>(entropy()() >> 8);
    });
    return 0;
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    entropy().seed();
    Scene scene;
    std::span<const std::uint8_t> input(data, size);
    while (input.size() >= 3) {
        const std::size_t length =
            std::min<std::size_t>(input[1] << 8 | input[2], input.size() - 3);
        scene.step(input[0], input.subspan(3, length));
        input = input.subspan(3 + length);
    }
    return 0;
}
