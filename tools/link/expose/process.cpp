// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/expose/process.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <string_view>

#include "tools/link/base/log.h"

namespace posthaste::link {

namespace {

// For a process to end by itself after its stream, and again after SIGTERM.
constexpr Duration kGrace = 2s;
constexpr Duration kGraceStep = 50ms;

struct Pipe {
    Descriptor from;
    Descriptor to;

    [[nodiscard]] bool open() {
        std::array<int, 2> ends = {-1, -1};
        const bool made = ::pipe2(ends.data(), O_CLOEXEC) == 0;
        from = Descriptor(ends[0]);
        to = Descriptor(ends[1]);
        return made;
    }
};

std::vector<std::string> environment_for(const Id& caller) {
    constexpr std::string_view kCaller = "POSTHASTE_CALLER=";
    std::vector<std::string> variables = {std::string(kCaller) + caller.to_text()};
    for (char** at = environ; *at != nullptr; ++at) {
        const std::string_view variable = *at;
        if (!variable.starts_with(kCaller) && !variable.starts_with("NOTIFY_SOCKET=")) {
            variables.emplace_back(variable);
        }
    }
    return variables;
}

std::vector<char*> pointers_to(std::vector<std::string>& texts) {
    std::vector<char*> pointers;
    for (std::string& text : texts) {
        pointers.push_back(text.data());
    }
    pointers.push_back(nullptr);
    return pointers;
}

// Returns 0 or an errno. The process gets a group of its own, and the default for each signal.
int spawn(pid_t& pid, std::vector<std::string> command, const Id& caller, int input, int output) {
    std::vector<std::string> variables = environment_for(caller);
    sigset_t none;
    sigset_t all;
    sigemptyset(&none);
    sigfillset(&all);
    posix_spawnattr_t attributes;
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setsigdefault(&attributes, &all);
    posix_spawnattr_setflags(
        &attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    posix_spawn_file_actions_t actions;
    posix_spawn_file_actions_init(&actions);
    int error = posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
    error = error != 0 ? error : posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    if (error == 0) {
        error = ::posix_spawnp(&pid,
                               command.front().c_str(),
                               &actions,
                               &attributes,
                               pointers_to(command).data(),
                               pointers_to(variables).data());
    }
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attributes);
    return error;
}

}  // namespace

class Process::Pipes final : public Endpoint {
  public:
    Pipes(Process& process, Descriptor input, Descriptor output)
        : process_(process), input_(std::move(input)), output_(std::move(output)) {
        ::fcntl(input_.get(), F_SETFL, O_NONBLOCK);
        ::fcntl(output_.get(), F_SETFL, O_NONBLOCK);
    }

    // The signal comes first, so that a reset does not look like the end of the input.
    ~Pipes() override { process_.release(ends_well()); }

    [[nodiscard]] int input() const override { return input_.get(); }

    [[nodiscard]] int output() const override { return output_.get(); }

    void close_output() override { output_.reset(); }

    [[nodiscard]] bool is_process() const override { return true; }

    [[nodiscard]] std::optional<Code> exit_code() const override { return process_.exit_code_; }

    void on_exit(const Callback& callback) override { process_.on_exit_ = callback; }

  private:
    Process& process_;
    Descriptor input_;
    Descriptor output_;
};

Process::Process() : step_([this] { step(); }) {}

Process::~Process() {
    if (pid_ != 0 && (!exit_code_ || has_members())) {
        ::kill(-pid_, SIGKILL);
    }
}

tl::expected<std::unique_ptr<Endpoint>, int> Process::start(const std::vector<std::string>& command,
                                                            const Id& caller,
                                                            Callback over) {
    Pipe input;
    Pipe output;
    if (!input.open() || !output.open()) {
        return tl::unexpected(errno);
    }
    pid_t pid = 0;
    if (const int error = spawn(pid, command, caller, input.from.get(), output.to.get());
        error != 0) {
        return tl::unexpected(error);
    }
    pid_ = pid;
    program_ = command.front();
    over_ = std::move(over);
    watch_.emplace(pid_, [this] { exited(); });
    return std::make_unique<Pipes>(*this, std::move(output.from), std::move(input.to));
}

void Process::exited() {
    const int status = watch_->status();
    const auto number =
        static_cast<unsigned>(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
    watch_.reset();
    exit_code_ = command_code(number);
    if (number != 0 && !kill_at_) {
        complain(program_ + " has ended with " + status_text(number) +
                 "; its own lines above may say why");
    }
    if (released_) {
        step_.in(0s);
    } else if (const Callback tell = on_exit_) {
        tell();
    }
}

void Process::release(bool ends_well) {
    released_ = true;
    on_exit_ = nullptr;
    if (ends_well) {
        terminate_at_ = Clock::now() + kGrace;
    } else {
        ::kill(-pid_, SIGTERM);
        kill_at_ = Clock::now() + kGrace;
    }
    step_.in(0s);
}

bool Process::has_members() const {
    return ::kill(-pid_, 0) == 0;
}

// It waits for the whole group: npx and shells may end before their children.
void Process::step() {
    const Time now = Clock::now();
    if (exit_code_ && (!has_members() || (kill_at_ && now >= *kill_at_))) {
        const Callback tell = over_;
        tell();
        return;
    }
    if (kill_at_ && now >= *kill_at_) {
        ::kill(-pid_, SIGKILL);
        ::kill(pid_, SIGKILL);  // it may have left its group
    } else if (!kill_at_ && now >= *terminate_at_) {
        ::kill(-pid_, SIGTERM);
        kill_at_ = now + kGrace;
    }
    step_.in(kGraceStep);
}

}  // namespace posthaste::link
