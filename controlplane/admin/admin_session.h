// SPDX-License-Identifier: BSD-3-Clause
// AdminSession: one connection to the admin socket, without its file descriptor. Control thread.
//
// It takes requests as bytes and returns answers as bytes (controlplane/command/protocol.h). A
// request line has at most kRequestBytesMax bytes. While kOutputHighBytes of answers wait, no
// request is served. So at most one answer comes on top of that.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "controlplane/command/caller.h"
#include "controlplane/command/command_arguments.h"
#include "controlplane/command/streaming_reply.h"

namespace posthaste::controlplane {

inline constexpr std::size_t kOutputHighBytes = 64 * 1024;

// Runs the command of one request: its words, and its arguments by name.
using Execute = std::function<Reply(
    std::span<const std::string> words, const NamedValues& named, const Caller& caller)>;

class AdminSession {
  public:
    // `execute` must outlive the object.
    explicit AdminSession(const Execute& execute, Caller caller = {})
        : execute_(execute), caller_(std::move(caller)) {}

    // The number of bytes that receive() accepts now; 0 after end_of_input().
    [[nodiscard]] std::size_t room() const noexcept;
    // Stores the bytes, at most room() of them.
    void receive(std::string_view bytes);

    // The peer has closed its sending side. Requests already received are still answered, also a
    // last line without a newline.
    void end_of_input();

    // Answers at most `budget` requests. After the first it goes on only while `has_time` says so.
    void work(
        unsigned budget, const std::function<bool()>& has_time = [] { return true; });
    // True: work() has requests to serve.
    [[nodiscard]] bool has_work() const noexcept;

    // True: a StreamingReply is under way, and work() must be called every turn.
    [[nodiscard]] bool is_waiting() const noexcept { return ongoing_ != nullptr; }

    // True: that reply waits for nothing but its next turn.
    [[nodiscard]] bool is_busy() const {
        return ongoing_ != nullptr && ongoing_->has_work() && output().size() < kOutputHighBytes;
    }

    [[nodiscard]] std::string_view output() const noexcept {
        return std::string_view(output_).substr(output_start_);
    }

    // Removes the first `bytes` of output(), after they were sent.
    void sent(std::size_t bytes);
    // True: all answers have been sent, and no further request can arrive.
    [[nodiscard]] bool finished() const noexcept;

    // Of the last request, also after its last answer: see StreamingReply.
    [[nodiscard]] bool waits_for_reader() const { return waits_for_reader_; }

  private:
    [[nodiscard]] bool has_line() const noexcept { return line_end_ != std::string::npos; }

    [[nodiscard]] std::size_t pending() const noexcept { return input_.size() - input_start_; }

    void find_line() noexcept;
    void answer(std::string_view line);
    void go_on(unsigned budget);
    void put(const Json& id, Outcome outcome, bool more);
    void refuse_input();

    const Execute& execute_;
    const Caller caller_;
    std::string input_;
    std::size_t input_start_ = 0;  // start of the first unanswered line
    std::size_t scanned_ = 0;      // there is no newline between input_start_ and here
    std::size_t line_end_ =
        std::string::npos;  // position of the newline that ends the first complete line
    std::string output_;
    std::size_t output_start_ = 0;
    bool input_ended_ = false;
    std::unique_ptr<StreamingReply> ongoing_;  // while set, no new request is served
    Json ongoing_id_;
    bool takes_long_text_ = false;  // as its last request says
    bool waits_for_reader_ = false;
};

}  // namespace posthaste::controlplane
