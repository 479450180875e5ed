// SPDX-License-Identifier: BSD-3-Clause
// The back end for Valkey and Redis: publish and subscribe with hiredis, which has no thread.
// A subscribed connection cannot publish, so a client has two. There are no queue groups, so each
// caller keeps to one provider's channel.
#include <hiredis/hiredis.h>
#include <sys/socket.h>

#include <array>
#include <stdexcept>

#include "tools/benchmark/messages/client.h"
#include "tools/benchmark/messages/clock.h"
#include "tools/benchmark/messages/contents.h"

namespace message_load {
namespace {

constexpr std::size_t kValkeyPort = 6379;
constexpr std::size_t kUnsentBytesMax = 64 * 1024;

class ValkeyClient final : public Client {
  public:
    ValkeyClient(const Settings& settings, std::size_t index, Reader& reader)
        : settings_(settings),
          reader_(reader),
          channel_(settings.name + "/" +
                   std::to_string(settings.to == To::all ? 0 : index % settings.receivers)),
          publisher_(connect()),
          subscriber_(connect()) {
        redisAppendCommand(publisher_, "CLIENT REPLY OFF");
        const std::string own = settings.receives ? channel_ : inbox_of(index);
        void* const reply = redisCommand(subscriber_, "SUBSCRIBE %s", own.c_str());
        if (reply == nullptr || !write()) {
            throw std::runtime_error("hiredis: the server has closed the connection");
        }
        freeReplyObject(reply);
    }

    std::string address() const override { return settings_.name; }

    void serve() override {
        while (read() && write()) {
        }
    }

    bool request(Bytes message) override {
        const std::size_t before = taken_;
        bool good = ask(message) && write();
        while (good && taken_ == before) {
            good = read();
        }
        return good;
    }

    bool ask(Bytes message) override { return publish(channel_, message); }

    void work(std::int64_t until_ns) override {
        if (!write() || (await_readable(subscriber_->fd, until_ns) && !read())) {
            reader_.fail();
        }
    }

    bool send(Bytes message) override {
        return publish(channel_, message) && (settings_.rate == 0 || write());
    }

    bool flush() override { return write(); }

    void end() override { shutdown(subscriber_->fd, SHUT_RDWR); }

  private:
    redisContext* connect() const {
        const std::size_t port = settings_.port == 0 ? kValkeyPort : settings_.port;
        redisContext* const made = redisConnect(settings_.host.c_str(), static_cast<int>(port));
        if (made == nullptr || made->err != 0) {
            throw std::runtime_error(std::string("hiredis: ") +
                                     (made == nullptr ? "no memory" : made->errstr));
        }
        if (!settings_.receives) {
            redisSetTimeout(made, {kTimeoutMs / 1'000, 0});
        }
        return made;
    }

    std::string inbox_of(std::size_t caller) const {
        return settings_.name + "/inbox" + std::to_string(caller);
    }

    bool publish(const std::string& channel, Bytes message) {
        constexpr std::string_view kCommand = "PUBLISH";
        std::array words{
            kCommand.data(), channel.c_str(), reinterpret_cast<const char*>(message.data())};
        const std::array lengths{kCommand.size(), channel.size(), message.size()};
        unsent_bytes_ += message.size();
        return redisAppendCommandArgv(publisher_, words.size(), words.data(), lengths.data()) ==
                   REDIS_OK &&
               (unsent_bytes_ < kUnsentBytesMax || write());
    }

    bool write() {
        unsent_bytes_ = 0;
        int done = 0;
        while (done == 0 && redisBufferWrite(publisher_, &done) == REDIS_OK) {
        }
        return done != 0;
    }

    // Reads once, and takes the messages that are complete.
    bool read() {
        if (redisBufferRead(subscriber_) != REDIS_OK) {
            return false;
        }
        void* reply = nullptr;
        while (redisGetReplyFromReader(subscriber_, &reply) == REDIS_OK && reply != nullptr) {
            const redisReply& parts = *static_cast<redisReply*>(reply);
            if (parts.type == REDIS_REPLY_ARRAY && parts.elements == 3) {  // kind, channel, data
                const redisReply& data = *parts.element[2];
                take({reinterpret_cast<const std::uint8_t*>(data.str), data.len});
            }
            freeReplyObject(reply);
        }
        return subscriber_->err == 0;
    }

    void take(Bytes message) {
        ++taken_;
        if (settings_.requests && settings_.receives) {
            publish(inbox_of(Contents::sender_of(message)), message);
        } else {
            reader_.read(message);
        }
    }

    const Settings& settings_;
    Reader& reader_;
    std::string channel_;  // of the receiver
    redisContext* publisher_;
    redisContext* subscriber_;
    std::size_t unsent_bytes_ = 0;
    std::size_t taken_ = 0;
};

const bool kHasValkey = add_library<ValkeyClient>("valkey");

}  // namespace
}  // namespace message_load
