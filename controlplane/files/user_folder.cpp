// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/files/user_folder.h"

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <ranges>
#include <string_view>
#include <system_error>

#include "controlplane/files/descriptor.h"

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kFolderBytesMax = 64;  // as [system] run_dir; a socket's path is short

std::string folder_in_environment(const char* variable) {
    const char* const value = std::getenv(variable);
    std::string path = value == nullptr ? "" : value;
    path.erase(path.find_last_not_of('/') + 1);
    return path.starts_with('/') ? path : "";
}

// Whether it can be the value of run_dir in an ini text.
bool fits_run_dir(const std::string& path) {
    return path.size() <= kFolderBytesMax && std::ranges::all_of(path, [](char c) {
               return c >= ' ' && c <= '~' && c != '"' && c != '\'' && c != '\\';
           });
}

bool can_hold_a_router(const std::string& path) {
    struct stat found {};

    if (lstat(path.c_str(), &found) == 0) {
        return is_private_folder(path) && access(path.c_str(), W_OK | X_OK) == 0;
    }
    // After `su`, XDG_RUNTIME_DIR may be that of another user.
    const std::string parent = std::filesystem::path(path).parent_path();
    return errno == ENOENT && stat(parent.c_str(), &found) == 0 &&
           (found.st_uid == geteuid() || (found.st_mode & S_ISVTX) != 0 ||
            (found.st_uid == 0 && (found.st_mode & S_IWOTH) != 0)) &&
           access(parent.c_str(), W_OK | X_OK) == 0;
}

// A router that is too busy to accept still counts.
bool has_listener(const std::string& path) {
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    if (path.size() >= sizeof address.sun_path) {
        return false;
    }
    std::ranges::copy(path, std::begin(address.sun_path));
    const Descriptor probe(socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
    return connect(probe.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0 ||
           errno == EAGAIN;
}

}  // namespace

std::vector<std::string> user_folders() {
    std::vector<std::string> folders;
    const auto add = [&folders](const std::string& parent, const std::string& name) {
        const std::string path = parent + '/' + name;
        if (!parent.empty() && fits_run_dir(path) && std::ranges::count(folders, path) == 0) {
            folders.push_back(path);
        }
    };
    const std::string with_user = "posthaste-" + std::to_string(geteuid());
    add(folder_in_environment("XDG_RUNTIME_DIR"), "posthaste");
    add(folder_in_environment("TMPDIR"), with_user);
    add("/tmp", with_user);
    add("/dev/shm", with_user);
    return folders;
}

bool is_private_folder(const std::string& path) {
    struct stat found {};

    return lstat(path.c_str(), &found) == 0 && S_ISDIR(found.st_mode) &&
           found.st_uid == geteuid() && (found.st_mode & (S_IRWXG | S_IRWXO)) == 0;
}

std::expected<std::string, std::string> choose_user_folder() {
    const auto folders = user_folders();
    if (const auto found = std::ranges::find_if(folders, can_hold_a_router);
        found != folders.end()) {
        return *found;
    }
    const auto tried =
        folders | std::views::join_with(std::string_view(", ")) | std::ranges::to<std::string>();
    return std::unexpected("no run directory: none of " + tried +
                           " can be created, or is writable and private to this user; set "
                           "XDG_RUNTIME_DIR to a directory of your own");
}

std::expected<void, std::string> make_private_folder(const std::string& path) {
    if (mkdir(path.c_str(), S_IRWXU) != 0 && errno != EEXIST) {
        return std::unexpected("cannot create the run directory '" + path +
                               "': " + std::strerror(errno));
    }
    if (!is_private_folder(path)) {
        return std::unexpected(
            "the run directory '" + path +
            "' is not private to this user; remove it, or set XDG_RUNTIME_DIR to "
            "a directory of your own");
    }
    return {};
}

std::string UserRouters::choice(const std::string& system_socket) const {
    if (sockets.empty() || has_listener(system_socket)) {
        return system_socket;
    }
    return sockets.size() == 1 ? sockets.front() : "";
}

UserRouters find_user_routers() {
    std::vector<std::string> folders = user_folders();
    // For a shell without XDG_RUNTIME_DIR, such as that of cron.
    if (folder_in_environment("XDG_RUNTIME_DIR").empty()) {
        folders.push_back("/run/user/" + std::to_string(geteuid()) + "/posthaste");
    }
    UserRouters found;
    for (const std::string& folder : folders) {
        if (!found.sockets.empty() || !is_private_folder(folder)) {
            continue;
        }
        std::error_code error;
        for (const auto& entry : std::filesystem::directory_iterator(folder, error)) {
            std::filesystem::path file = entry.path();
            if (file.extension() == ".lock" && has_listener(file.replace_extension(".sock"))) {
                found.sockets.push_back(file);
            }
        }
    }
    std::ranges::sort(found.sockets);
    return found;
}

}  // namespace posthaste::controlplane
