// SPDX-License-Identifier: BSD-3-Clause
#include "tests/sim/simulator/kernel/process.h"

#include <sys/signalfd.h>

#include <algorithm>
#include <csignal>

namespace posthaste::sim {

namespace {

std::string output;

}  // namespace

std::string take_output() {
    return std::exchange(output, {});
}

// A signalfd.
class Process::Signals final : public File {
  public:
    explicit Signals(std::vector<int>& pending) : pending_(pending) {}

    std::uint32_t events() override { return pending_.empty() ? 0 : std::uint32_t{EPOLLIN}; }

    ssize_t receive(msghdr& message, int /*flags*/) override {
        if (pending_.empty()) {
            return -EAGAIN;
        }
        signalfd_siginfo taken{};
        taken.ssi_signo = static_cast<std::uint32_t>(pending_.front());
        pending_.erase(pending_.begin());
        return scatter({reinterpret_cast<const std::uint8_t*>(&taken), sizeof taken}, message);
    }

  private:
    std::vector<int>& pending_;
};

Process::Process(Host& host, std::string name, int pid, std::function<int()> main)
    : host_(host), name_(std::move(name)), pid_(pid) {
    start_thread([this, main = std::move(main)] { exit(main()); });
}

Thread& Process::start_thread(std::function<void()> body) {
    return *threads_.emplace_back(new Thread(*this, std::move(body)));
}

void Process::say(std::string_view text) const {
    constexpr std::size_t kDecimals = 6;
    output += std::to_string(now() / kMicrosecond);
    output.insert(output.size() - kDecimals, 1, '.');
    output.append(" ").append(name_).append(" ").append(text).append("\n");
}

void Process::exit(int status) {
    if (status_) {
        return;
    }
    status_ = status;
    say("exit " + std::to_string(pid_) + ' ' + std::to_string(status));
    files_.clear();
    while (!owned_.empty()) {
        const std::function<void()> release = std::move(owned_.back().second);
        owned_.pop_back();
        release();
    }
    if (stops_clock) {
        stop_clock();
    }
    std::stable_partition(
        threads_.begin(), threads_.end(), [](Thread* each) { return each != Thread::running; });
    std::ranges::for_each(threads_, &Thread::kill);
}

void Process::signal(int number) {
    if (number == SIGKILL) {
        exit(-number);
    } else if (number == SIGSTOP) {
        is_paused_ = true;
    } else if (number == SIGCONT) {
        is_paused_ = false;
        std::ranges::for_each(threads_, &Thread::wake);
    } else {
        signals_.push_back(number);
        if (File* const reader = file(signals_fd_)) {
            reader->note_change();
        }
    }
}

int Process::open_signals() {
    return signals_fd_ = add(std::make_unique<Signals>(signals_));
}

int Process::add(std::unique_ptr<File> file) {
    auto place = std::ranges::find(files_, nullptr, &std::unique_ptr<File>::get);
    if (place == files_.end()) {
        place = files_.emplace(place);
    }
    *place = std::move(file);
    return kFirstDescriptor + static_cast<int>(place - files_.begin());
}

File* Process::file(int fd) const noexcept {
    const auto place = static_cast<std::size_t>(fd - kFirstDescriptor);
    return place < files_.size() ? files_[place].get() : nullptr;
}

void Process::close(int fd) {
    files_.at(static_cast<std::size_t>(fd - kFirstDescriptor)).reset();
}

void Process::own(std::uintptr_t key, std::function<void()> release) {
    owned_.emplace_back(key, std::move(release));
}

bool Process::disown(std::uintptr_t key) {
    return std::erase_if(owned_, [key](const auto& each) { return each.first == key; }) > 0;
}

}  // namespace posthaste::sim
