// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/expose/process.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <map>
#include <utility>

#include "tools/daemon/log.h"

namespace posthaste::link {

namespace {

// For a process to end by itself after its stream, and again after SIGTERM.
constexpr Duration kGrace = 2s;
constexpr Duration kGraceStep = 50ms;
// A later failure is none at the start. npx takes seconds before it runs a server.
constexpr Duration kStart = 10s;
// After the end of a process, a child such as tee may still pass on its output, within these
// limits.
constexpr Duration kLateOutput = 500ms;
constexpr Duration kLateOutputAfterSuccess = 2s;
constexpr std::uint64_t kLateOutputBytes = 2 << 20;

std::uint64_t bytes_in(const Descriptor& pipe) {
    int count = 0;
    return ::ioctl(pipe.get(), FIONREAD, &count) == 0 ? static_cast<std::uint64_t>(count) : 0;
}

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

std::vector<std::string> environment_for(const Command& command, const Id& caller) {
    // What the MCP SDKs pass to a stdio server. Naming some of them leaves out the others.
    std::vector<std::string> wanted = {"HOME", "LOGNAME", "PATH", "SHELL", "TERM", "USER"};
    if (std::ranges::find_first_of(wanted, command.variables) != wanted.end()) {
        wanted.clear();
    }
    wanted.append_range(command.variables);
    wanted.push_back("POSTHASTE_CALLER=" + caller.to_text());
    std::map<std::string, std::string> values;  // the last value of a name counts
    for (const std::string& named : wanted) {
        if (const std::size_t sign = named.find('='); sign != named.npos) {
            values[named.substr(0, sign)] = named.substr(sign + 1);
        } else if (const char* const value = std::getenv(named.c_str())) {
            values[named] = value;
        }
    }
    std::vector<std::string> variables;
    for (const auto& [name, value] : values) {
        variables.push_back(name + "=" + value);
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
int spawn(pid_t& pid, Command command, const Id& caller, int input, int output) {
    std::vector<std::string> variables = environment_for(command, caller);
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
    // The service passes keys and secrets to this process as inherited descriptors.
    error =
        error != 0 ? error : posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
    if (error == 0) {
        error = ::posix_spawnp(&pid,
                               command.words.front().c_str(),
                               &actions,
                               &attributes,
                               pointers_to(command.words).data(),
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
        process_.pipes_ = this;
        ::fcntl(input_.get(), F_SETFL, O_NONBLOCK);
        ::fcntl(output_.get(), F_SETFL, O_NONBLOCK);
    }

    // The signal comes first, so that a reset does not look like the end of the input.
    ~Pipes() override { process_.release(ends_well()); }

    [[nodiscard]] int input() const override { return input_.get(); }

    [[nodiscard]] int output() const override { return output_.get(); }

    // The pipe's other end still tells what the process has left unread.
    void close_output() override {
        const std::string path = "/proc/self/fd/" + std::to_string(output_.get());
        output_ = Descriptor(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
        is_closed_ = true;
    }

    [[nodiscard]] bool is_process() const override { return true; }

    [[nodiscard]] std::optional<Code> exit_code() const override { return process_.exit_code_; }

    void on_exit(const Callback& callback) override { process_.on_exit_ = callback; }

    [[nodiscard]] bool is_exhausted() const override {
        if (!exit_code() ||
            Clock::now() - exited_at_ <
                (exit_code() == Code::done ? kLateOutputAfterSuccess : kLateOutput)) {
            return false;
        }
        pollfd pipe{.fd = input_.get(), .events = POLLIN};
        return ::poll(&pipe, 1, 0) == 0 ||
               ((pipe.revents & POLLHUP) == 0 && traffic.read - read_at_exit_ >= kLateOutputBytes);
    }

    void note_exit() {
        exited_at_ = Clock::now();
        read_at_exit_ = traffic.read;
    }

    [[nodiscard]] Start kind_of_failure() const {
        if (traffic.read + bytes_in(input_) != 0 || bytes_in(output_) != traffic.written) {
            return Start::failed_at_work;
        }
        return is_closed_ && traffic.written == 0 ? Start::failed_at_end : Start::failed_by_itself;
    }

  private:
    Process& process_;
    Descriptor input_;
    Descriptor output_;
    bool is_closed_ = false;
    Time exited_at_;
    std::uint64_t read_at_exit_ = 0;
};

Process::Process(std::function<void(Start)> judged)
    : judged_(std::move(judged)),
      step_([this] { step(); }),
      started_([this] { judge(Start::good); }) {}

Process::~Process() {
    if (pid_ != 0 && (!exit_code_ || has_members())) {
        ::kill(-pid_, SIGKILL);
    }
}

std::expected<std::unique_ptr<Endpoint>, int> Process::start(const Command& command,
                                                             const Id& caller,
                                                             Callback over) {
    Pipe input;
    Pipe output;
    if (!input.open() || !output.open()) {
        return std::unexpected(errno);
    }
    pid_t pid = 0;
    if (const int error = spawn(pid, command, caller, input.from.get(), output.to.get());
        error != 0) {
        return std::unexpected(error);
    }
    pid_ = pid;
    program_ = command.words.front();
    over_ = std::move(over);
    watch_.emplace(pid_, [this] { exited(); });
    started_.in(kStart);
    return std::make_unique<Pipes>(*this, std::move(output.from), std::move(input.to));
}

void Process::exited() {
    const int status = watch_->status();
    const auto number =
        static_cast<unsigned>(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
    watch_.reset();
    exit_code_ = command_code(number);
    if (number != 0 && !kill_at_) {
        complain(program_ + " exited with " + status_text(number) + "; see its output above");
    }
    if (pipes_ == nullptr) {
        step_.in(0s);
        return;
    }
    pipes_->note_exit();
    judge(number == 0 ? Start::good : pipes_->kind_of_failure());
    if (const Callback tell = on_exit_) {
        tell();
    }
}

void Process::judge(Start start) {
    if (const auto tell = std::exchange(judged_, nullptr)) {
        tell(start);
    }
}

void Process::release(bool ends_well) {
    pipes_ = nullptr;
    judged_ = nullptr;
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
