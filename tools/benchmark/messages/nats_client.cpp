// SPDX-License-Identifier: BSD-3-Clause
// The back end for libnats. A subject stands for an agent, and a queue group for a capability.
// Slow workers pull from JetStream instead.
#include <nats/nats.h>

#include <stdexcept>

#include "tools/benchmark/messages/client.h"
#include "tools/benchmark/messages/clock.h"
#include "tools/benchmark/messages/jetstream.h"
#include "tools/benchmark/messages/slow_work.h"

namespace message_load {
namespace {

constexpr const char* kQueueGroup = "providers";
constexpr std::size_t kNatsPort = 4222;
constexpr int kNoLimit = -1;

void require(natsStatus status) {
    if (status != NATS_OK) {
        throw std::runtime_error(std::string("libnats: ") + natsStatus_GetText(status));
    }
}

Bytes data_of(const natsMsg* message) {
    return {reinterpret_cast<const std::uint8_t*>(natsMsg_GetData(message)),
            static_cast<std::size_t>(natsMsg_GetDataLength(message))};
}

class NatsClient final : public Client {
  public:
    NatsClient(const Settings& settings, std::size_t /*index*/, Reader& reader)
        : settings_(settings),
          reader_(reader),
          subject_(settings.name.c_str()),
          names_(settings.all_names()) {
        connect();
        if (settings.receives && settings.work_ms != 0) {
            require(natsInbox_Create(&inbox_));
            subscribe(inbox_, false, settings.synchronous);
            require(pull());
            require(natsConnection_FlushTimeout(connection_, kTimeoutMs));
        } else if (settings.receives) {
            subscribe(
                settings.subject().c_str(), settings.to == To::capability, settings.synchronous);
        } else if (settings.has_event_loop() || (settings.requests && settings.synchronous)) {
            require(natsInbox_Create(&inbox_));
            subscribe(inbox_, false, !settings.has_event_loop());
        }
    }

    std::string address() const override { return settings_.name; }

    void serve() override {
        while (settings_.synchronous && natsSubscription_IsValid(subscription_)) {
            natsMsg* message = nullptr;
            while (natsSubscription_NextMsg(&message, subscription_, kTimeoutMs) == NATS_OK) {
                take(message);
            }
        }
    }

    bool request(Bytes message) override {
        natsMsg* answer = nullptr;
        const int bytes = static_cast<int>(message.size());
        if (inbox_ != nullptr
                ? !ask(message) ||
                      natsSubscription_NextMsg(&answer, subscription_, kTimeoutMs) != NATS_OK
                : natsConnection_Request(
                      &answer, connection_, subject_, message.data(), bytes, kTimeoutMs) !=
                      NATS_OK) {
            return false;
        }
        reader_.read(data_of(answer));
        natsMsg_Destroy(answer);
        return true;
    }

    bool ask(Bytes message) override {
        if (settings_.work_ms != 0) {
            return publish((std::string(jetstream::kRequestPrefix) + inbox_).c_str(), message);
        }
        const int bytes = static_cast<int>(message.size());
        return natsConnection_PublishRequest(
                   connection_, subject_, inbox_, message.data(), bytes) == NATS_OK;
    }

    // The threads of libnats do the work.
    void work(std::int64_t until_ns) override { await_readable(kNoDescriptor, until_ns); }

    bool send(Bytes message) override { return publish(names_.next().c_str(), message); }

    bool flush() override {
        return natsConnection_FlushTimeout(connection_, kTimeoutMs) == NATS_OK;
    }

    void end() override { natsConnection_Close(connection_); }

  private:
    void connect() {
        const std::size_t port = settings_.port == 0 ? kNatsPort : settings_.port;
        const std::string url = settings_.host + ":" + std::to_string(port);
        natsOptions* options = nullptr;
        require(natsOptions_Create(&options));
        require(natsOptions_SetURL(options, url.c_str()));
        if (url.starts_with("tls://")) {
            require(natsOptions_SetSecure(options, true));
        }
        require(natsOptions_SetTimeout(options, kTimeoutMs));
        require(natsOptions_SetAllowReconnect(options, false));
        if (settings_.io_buffer != 0) {
            require(natsOptions_SetIOBufSize(options, static_cast<int>(settings_.io_buffer)));
        }
        const bool buffered = !settings_.requests  ? settings_.rate == 0
                              : settings_.receives ? settings_.buffered_replies
                                                   : settings_.buffered_requests;
        require(natsOptions_SetSendAsap(options, !buffered));
        require(natsConnection_Connect(&connection_, options));
        natsOptions_Destroy(options);
    }

    void subscribe(const char* subject, bool in_group, bool synchronous) {
        const natsMsgHandler handler =
            [](natsConnection*, natsSubscription*, natsMsg* message, void* client) {
                static_cast<NatsClient*>(client)->take(message);
            };
        natsSubscription** const made = &subscription_;
        if (in_group) {
            require(synchronous
                        ? natsConnection_QueueSubscribeSync(made, connection_, subject, kQueueGroup)
                        : natsConnection_QueueSubscribe(
                              made, connection_, subject, kQueueGroup, handler, this));
        } else {
            require(synchronous
                        ? natsConnection_SubscribeSync(made, connection_, subject)
                        : natsConnection_Subscribe(made, connection_, subject, handler, this));
        }
        require(natsSubscription_SetPendingLimits(subscription_, kNoLimit, kNoLimit));
        require(natsConnection_FlushTimeout(connection_, kTimeoutMs));
    }

    bool publish(const char* subject, Bytes message) {
        const int bytes = static_cast<int>(message.size());
        return natsConnection_Publish(connection_, subject, message.data(), bytes) == NATS_OK;
    }

    natsStatus pull() {
        return natsConnection_PublishRequestString(
            connection_, jetstream::kPullSubject, inbox_, jetstream::kPullOne);
    }

    void take(natsMsg* message) {
        if (settings_.receives && settings_.work_ms != 0) {
            simulate_work(settings_, data_of(message));
            publish(natsMsg_GetSubject(message) + jetstream::kRequestPrefix.size(),
                    data_of(message));
            pull();
            publish(natsMsg_GetReply(message), {});  // the ACK
        } else if (settings_.requests && settings_.receives) {
            publish(natsMsg_GetReply(message), data_of(message));
        } else {
            reader_.read(data_of(message));
        }
        natsMsg_Destroy(message);
    }

    const Settings& settings_;
    Reader& reader_;
    const char* subject_;
    Rotation<std::string> names_;
    natsInbox* inbox_ = nullptr;  // for answers, unless natsConnection_Request() gets them
    natsConnection* connection_ = nullptr;
    natsSubscription* subscription_ = nullptr;
};

const bool kHasNats = add_library<NatsClient>("nats");

}  // namespace
}  // namespace message_load
