// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/expose/command_server.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <sstream>

#include "tools/link/base/log.h"

namespace posthaste::link {

namespace {

constexpr Duration kCommandCheck = 1s;
// The file may look right although it cannot be started. Then only a caller finds out.
constexpr Duration kAfterFailure = 5s;

class Later final : public Server::Attempt {
  public:
    explicit Later(Callback callback) : task_(std::move(callback)) { task_.schedule(); }

  private:
    Task task_;
};

bool is_executable(const std::string& path) {
    struct stat status {};

    return ::stat(path.c_str(), &status) == 0 && S_ISREG(status.st_mode) &&
           ::access(path.c_str(), X_OK) == 0;
}

}  // namespace

std::string command_fault(const std::string& program) {
    if (program.find('/') != program.npos) {
        return is_executable(program)
                   ? ""
                   : "cannot run " + program +
                         ": it is no executable file; correct the path, or use chmod +x";
    }
    const char* const path = std::getenv("PATH");
    std::istringstream folders(path != nullptr ? path : "/bin:/usr/bin");
    for (std::string folder; std::getline(folders, folder, ':');) {
        if (is_executable((folder.empty() ? "." : folder) + "/" + program)) {
            return "";
        }
    }
    return "cannot run " + program + ": it is not in PATH; install it, or give its full path";
}

CommandServer::CommandServer(std::vector<std::string> command,
                             std::size_t processes_max,
                             Callback process_ended)
    : command_(std::move(command)),
      processes_max_(processes_max),
      process_ended_(std::move(process_ended)),
      check_([this] { check(); }) {
    check_.in(0s);
}

void CommandServer::check() {
    check_.in(kCommandCheck);
    set_fault(command_fault(command_.front()));
}

std::unique_ptr<Server::Attempt> CommandServer::open(const Id& caller, Opened opened) {
    return std::make_unique<Later>(
        [this, caller, opened = std::move(opened)] { opened(start(caller)); });
}

tl::expected<std::unique_ptr<Endpoint>, Code> CommandServer::start(const Id& caller) {
    if (processes_.size() >= processes_max_) {
        complain("refused a stream: the limit of " + counted(processes_max_, "running command") +
                 " is reached; raise --max-streams, or start another provider");
        return tl::unexpected(Code::full);
    }
    const auto process = processes_.emplace(processes_.end());
    auto endpoint = process->start(command_, caller, [this, process] {
        processes_.erase(process);
        process_ended_();
    });
    if (endpoint) {
        return std::move(*endpoint);
    }
    processes_.erase(process);
    const int error = endpoint.error();
    const std::string cause = "cannot run " + command_.front() + ": " + error_text(error);
    if (error == EAGAIN || error == ENOMEM || error == EMFILE || error == ENFILE) {
        complain(cause + "; lower --max-streams, or raise the limits of this host");
        return tl::unexpected(Code::full);
    }
    check_.in(kAfterFailure);
    set_fault(cause + "; check the file, and the line with #! of a script");
    return tl::unexpected(Code::server_down);
}

}  // namespace posthaste::link
