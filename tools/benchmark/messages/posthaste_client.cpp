// SPDX-License-Identifier: BSD-3-Clause
// The back end for libposthaste: ph_agent with its defaults.
#include <posthaste.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <stdexcept>

#include "tools/benchmark/messages/client.h"

namespace message_load {
namespace {

class PosthasteClient final : public Client {
  public:
    PosthasteClient(const Settings& settings, Reader& reader)
        : settings_(settings),
          reader_(reader),
          to_(settings.to == To::all ? ph_to_all(settings.name.c_str())
                                     : ph_to(settings.name.c_str())) {
        const bool offers = settings.receives && settings.to != To::agent;
        const std::array<const char*, 2> capabilities{offers ? settings.name.c_str() : nullptr};
        ph_options options{};
        options.capabilities = capabilities.data();
        options.port = static_cast<std::uint16_t>(settings.port);
        agent_ = ph_open(settings.host.c_str(), &options);
        if (agent_ == nullptr) {
            throw std::runtime_error(std::string("ph_open: ") + std::strerror(errno));
        }
    }

    std::string address() const override {
        if (settings_.to != To::agent) {
            return settings_.name;
        }
        const ph_id id = ph_agent_id(agent_);
        std::string text;
        for (std::size_t i = 0; i < sizeof id.bytes; ++i) {
            text += i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "";
            text += "0123456789abcdef"[id.bytes[i] / 16];
            text += "0123456789abcdef"[id.bytes[i] % 16];
        }
        return text;
    }

    void serve() override {
        while (ph_message* const message = ph_receive(agent_, -1)) {
            if (settings_.requests) {
                ph_reply(agent_, message, message->data, message->bytes);
            } else {
                reader_.read({message->data, message->bytes});
            }
            ph_free(message);
        }
    }

    bool request(Bytes message) override {
        ph_message* answer = nullptr;
        const ph_error error =
            ph_request(agent_, to_, message.data(), message.size(), kTimeoutMs, &answer);
        if (error == PH_OK) {
            reader_.read({answer->data, answer->bytes});
        }
        if (answer != nullptr) {
            ph_free(answer);
        }
        return error == PH_OK;
    }

    bool send(Bytes message) override {
        const ph_flags flags = settings_.to == To::all ? PH_ONCE : PH_ACKNOWLEDGE;
        return ph_send(agent_, to_, message.data(), message.size(), flags) == PH_OK;
    }

    bool flush() override { return ph_flush(agent_, kTimeoutMs) == PH_OK; }

    void end() override { ph_end(agent_); }

  private:
    const Settings& settings_;
    Reader& reader_;
    ph_address to_;
    ph_agent* agent_ = nullptr;
};

}  // namespace

std::unique_ptr<Client> open_posthaste(const Settings& settings, Reader& reader) {
    return std::make_unique<PosthasteClient>(settings, reader);
}

}  // namespace message_load
