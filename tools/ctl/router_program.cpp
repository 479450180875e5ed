// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/router_program.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <system_error>

namespace posthaste::tools {

std::string router_program() {
    std::error_code error;
    const auto folder = std::filesystem::read_symlink("/proc/self/exe", error).parent_path();
    for (const char* place : {"posthaste", "../sbin/posthaste", "../controlplane/posthaste"}) {
        if (!error && access((folder / place).c_str(), F_OK) == 0) {
            return folder / place;
        }
    }
    return "posthaste";
}

Result run_selftest(const std::vector<std::string>& arguments, const Settings& settings) {
    std::vector<std::string> words = {router_program(), "--selftest"};
    if (settings.json) {
        words.emplace_back("--json");
    }
    words.insert(words.end(), arguments.begin(), arguments.end());
    std::vector<char*> pointers(words.size() + 1);
    for (std::size_t i = 0; i < words.size(); ++i) {
        pointers[i] = words[i].data();
    }
    execvp(pointers[0], pointers.data());
    const std::string reason = std::strerror(errno);
    return failure(settings,
                   kExitUnreachable,
                   controlplane::code::failed,
                   "cannot run " + words[0] + ": " + reason +
                       "; the selftest needs the package posthaste on this machine");
}

}  // namespace posthaste::tools
