// SPDX-License-Identifier: BSD-3-Clause
// Process: the threads, descriptors and signals of a simulated program.
//
// All processes share one heap. What a killed one has allocated there is not freed.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/simulator/kernel/file.h"
#include "tests/sim/simulator/kernel/thread.h"

namespace posthaste::sim {

class Host;

// Returns the lines that processes have said since the last call, as "SECONDS NAME TEXT".
[[nodiscard]] std::string take_output();

class Process {
  public:
    // Real ones are lower. libev allocates a table entry for every number up to the highest.
    static constexpr int kFirstDescriptor = 1 << 16;

    // Starts `main`, whose result is the exit status.
    Process(Host& host, std::string name, int pid, std::function<int()> main);

    [[nodiscard]] static Process& running() noexcept { return Thread::running->process(); }

    [[nodiscard]] Host& host() const noexcept { return host_; }

    [[nodiscard]] const std::string& name() const noexcept { return name_; }

    [[nodiscard]] int pid() const noexcept { return pid_; }

    [[nodiscard]] bool is_paused() const noexcept { return is_paused_; }

    // Minus the signal that has killed it. nullopt: it runs.
    [[nodiscard]] std::optional<int> status() const noexcept { return status_; }

    [[nodiscard]] Thread& main_thread() const noexcept { return *threads_.front(); }

    Thread& start_thread(std::function<void()> body);
    void say(std::string_view text) const;
    // It does not return to a thread of this process.
    void exit(int status);

    // All signals but SIGKILL, SIGSTOP and SIGCONT stay pending until the process takes them.
    void signal(int number);
    [[nodiscard]] int open_signals();

    [[nodiscard]] const std::vector<int>& pending_signals() const noexcept { return signals_; }

    [[nodiscard]] int add(std::unique_ptr<File> file);
    // Null: it is not open.
    [[nodiscard]] File* file(int fd) const noexcept;
    void close(int fd);

    // Something outside the heap that must be released at the end, unless it is disowned before.
    void own(std::uintptr_t key, std::function<void()> release);
    // False: it is not this process's.
    bool disown(std::uintptr_t key);

    bool stops_clock = false;  // at its end

  private:
    class Signals;

    Host& host_;
    std::string name_;
    int pid_;
    std::optional<int> status_;
    bool is_paused_ = false;
    std::vector<Thread*> threads_;
    std::vector<std::unique_ptr<File>> files_;
    std::vector<int> signals_;
    int signals_fd_ = -1;
    std::vector<std::pair<std::uintptr_t, std::function<void()>>> owned_;
};

}  // namespace posthaste::sim
