// SPDX-License-Identifier: BSD-3-Clause
// Any sequence of frames, messages and pauses into the client's protocol.
//
// Input: records of one byte (bits 0-1: a frame, a message, a request, a pause; bits 2-3: the other
// agent), a length in two bytes, that many bytes. A frame gets a right magic, length and receiver.
// With bit 5 it gets the ids of the last request to the router, and so answers it.
// Holds: what leaves are whole frames that fit a datagram, and a pause ends every wait.
#include <posthaste.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <random>
#include <span>
#include <vector>

#include "routing/base/check.h"

namespace {

constexpr std::size_t kHeader = 64;
constexpr std::size_t kIdsAt = 48;  // conversation and message id
constexpr std::size_t kDatagramMax = 1'452;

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

class Scene {
  public:
    Scene() : core_(ph_core_new_as(&kOptions, &kIdentity, 2, now_)) { CHECK(core_ != nullptr); }

    ~Scene() { ph_core_delete(core_); }

    Scene(const Scene&) = delete;
    Scene& operator=(const Scene&) = delete;

    void step(std::uint8_t what, std::span<const std::uint8_t> bytes) {
        const auto peer = static_cast<std::uint8_t>(1 + (what >> 2 & 3U));
        const ph_address to = ph_to_agent({{peer}});
        switch (what & 3U) {
            case 0:
                receive(bytes, peer, (what & 0x20) != 0);
                break;
            case 1:
                static_cast<void>(ph_core_send(core_,
                                               &to,
                                               bytes.data(),
                                               bytes.size(),
                                               (what & 0x10) != 0 ? PH_ACKNOWLEDGE : ph_flags{},
                                               now_));
                break;
            case 2:
                static_cast<void>(
                    ph_core_request(core_, &to, bytes.data(), bytes.size(), 1'000'000, now_));
                break;
            default:
                now_ += bytes.empty() ? 100'000'000 : bytes[0] * 1'000U;
                break;
        }
        settle();
    }

  private:
    void receive(std::span<const std::uint8_t> bytes, std::uint8_t peer, bool answers) {
        std::vector<std::uint8_t> frame(std::max(kHeader, bytes.size()));
        std::copy(bytes.begin(), bytes.end(), frame.begin());
        const std::size_t header = std::clamp<std::size_t>(frame[2] & 15, 4, frame.size() / 16);
        const std::size_t payload = frame.size() - header * 16;
        frame[0] = 0x50;
        frame[1] = 0x48;
        frame[2] = static_cast<std::uint8_t>(0x10 | header);
        frame[10] = static_cast<std::uint8_t>(payload >> 8);
        frame[11] = static_cast<std::uint8_t>(payload);
        const ph_id id = ph_core_id(core_);
        std::memcpy(frame.data() + 16, &id, sizeof id);
        if (frame[3] == 1) {  // other types come from the router
            const ph_id from{{peer}};
            std::memcpy(frame.data() + 32, &from, sizeof from);
        }
        if (answers) {
            std::memcpy(frame.data() + kIdsAt, request_ids_.data(), request_ids_.size());
        }
        static_cast<void>(ph_core_input(core_, frame.data(), frame.size(), now_));
    }

    void settle() {
        CHECK(ph_core_due(core_, now_) >= now_);
        const std::uint8_t* datagram = nullptr;
        while (const std::size_t bytes = ph_core_output(core_, &datagram)) {
            CHECK(bytes >= kHeader && bytes <= kDatagramMax);
            CHECK(datagram[0] == 0x50 && datagram[1] == 0x48);
            const std::size_t header = (datagram[2] & 15U) * 16U;
            CHECK(header + (datagram[10] << 8 | datagram[11]) == bytes);
            if (datagram[3] != 1) {
                std::memcpy(request_ids_.data(), datagram + kIdsAt, request_ids_.size());
            }
        }
        ph_event event;
        while (ph_core_event(core_, &event)) {
            if (event.message != nullptr && ph_wants_reply(event.message)) {
                static_cast<void>(ph_core_reply(
                    core_, event.message, event.message->data, event.message->bytes, false, now_));
            }
            ph_free(event.message);
        }
    }

    std::uint64_t now_ = 1'000'000;
    ph_core* core_;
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
