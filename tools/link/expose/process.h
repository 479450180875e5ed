// SPDX-License-Identifier: BSD-3-Clause
// Process: one run of a command, from its start until its stream is over and it has ended.
#pragma once

#include <sys/types.h>

#include <expected>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tools/daemon/events.h"
#include "tools/link/base/id.h"
#include "tools/link/expose/starts.h"
#include "tools/link/relay/endpoint.h"

namespace posthaste::link {

struct Command {
    std::vector<std::string> words;
    std::vector<std::string> variables;  // of --env: NAME or NAME=VALUE
};

class Process {
  public:
    // `judged` is called at most once, and not for a run whose stream was reset early.
    explicit Process(std::function<void(Start)> judged);
    // Kills what still runs.
    ~Process();

    // The endpoint has the process's pipes, and must be destroyed first. `over` may destroy the
    // Process. The error is an errno.
    [[nodiscard]] std::expected<std::unique_ptr<Endpoint>, int> start(const Command& command,
                                                                      const Id& caller,
                                                                      Callback over);

  private:
    class Pipes;

    void exited();
    void judge(Start start);
    void release(bool ends_well);
    void step();
    [[nodiscard]] bool has_members() const;

    std::string program_;
    pid_t pid_ = 0;  // also of its group
    std::optional<Code> exit_code_;
    std::optional<Time> terminate_at_;
    std::optional<Time> kill_at_;
    Pipes* pipes_ = nullptr;  // null after its stream
    std::function<void(Start)> judged_;
    Callback on_exit_;
    Callback over_;
    std::optional<ChildWatch> watch_;
    Timer step_;
    Timer started_;
};

}  // namespace posthaste::link
