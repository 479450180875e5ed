// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/listen/next_steps.h"

#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <filesystem>
#include <sstream>
#include <string_view>
#include <system_error>

#include "controlplane/command/protocol.h"
#include "controlplane/config/endpoint_text.h"
#include "controlplane/config/port_addresses.h"
#include "controlplane/files/user_folder.h"
#include "controlplane/identity/secret_files.h"

namespace posthaste::controlplane {

namespace {

namespace fs = std::filesystem;

std::string for_shell(const std::string& word) {
    const bool is_plain = std::ranges::all_of(word, [](unsigned char c) {
        return std::isalnum(c) != 0 ||
               std::string_view("/._-:+@").find(static_cast<char>(c)) != std::string_view::npos;
    });
    if (is_plain) {
        return word;
    }
    std::string text = "'";
    for (const char c : word) {
        text += c == '\'' ? std::string("'\\''") : std::string(1, c);
    }
    return text + '\'';
}

bool is_runnable(const fs::path& file) {
    return access(file.c_str(), X_OK) == 0;
}

// Empty: the shell would not find it.
fs::path found_in_path(const std::string& name) {
    const char* const variable = std::getenv("PATH");
    std::istringstream folders(variable == nullptr ? "" : variable);
    for (std::string folder; std::getline(folders, folder, ':');) {
        if (folder.starts_with('/') && is_runnable(fs::path(folder) / name)) {
            return fs::path(folder) / name;
        }
    }
    return {};
}

struct NextProgram {
    std::string command;
    std::string missing{};  // how to get it; empty: it is there
};

// Its name alone, if the shell finds this very file.
NextProgram program_at(const fs::path& file) {
    std::error_code error;
    const bool is_found = fs::equivalent(found_in_path(file.filename()), file, error);
    return {for_shell(is_found ? file.filename() : file)};
}

NextProgram installed_program(const fs::path& folder, const char* name, const char* package) {
    if (is_runnable(folder / name)) {
        return program_at(folder / name);
    }
    return {name, found_in_path(name).empty() ? std::string("install the package ") + package : ""};
}

// `folder` has the router's program.
NextProgram control_program(const fs::path& folder) {
    const fs::path build = folder.parent_path();
    const fs::path built = build / "tools/posthastectl";
    if (is_runnable(built)) {
        return program_at(built);
    }
    if (std::error_code error; fs::exists(build / "build.ninja", error)) {
        return {for_shell(built), "run ninja -C " + for_shell(build) + " tools/posthastectl"};
    }
    return installed_program(folder, "posthastectl", "posthastectl");
}

// A build folder lies in its checkout, or the user has started the router from there.
NextProgram agent_program(const fs::path& folder) {
    std::error_code error;
    if (!is_runnable(folder / "posthaste-agent")) {
        for (const fs::path& top : {folder.parent_path().parent_path(), fs::current_path(error)}) {
            if (fs::exists(top / "tools/client/posthaste/__main__.py", error)) {
                return {"PYTHONPATH=" + for_shell(top / "tools/client") + " python3 -m posthaste"};
            }
        }
    }
    return installed_program(folder, "posthaste-agent", "python3-posthaste");
}

// Where an agent of this machine reaches the router.
std::string address_for_agents(const Config& config) {
    routing::IpAddress address = config.ports.front().addresses.front().address;
    if (address.is_any()) {
        const bool is_ipv4 = address.family == routing::Family::ipv4;
        address = *routing::IpAddress::from_text(is_ipv4 ? "127.0.0.1" : "::1");
    }
    return for_shell(text_of(address, config.dataplane.udp_port));
}

std::string socket_option(const std::string& socket) {
    const char* const named = std::getenv(std::string(kSocketVariable).c_str());
    const std::string taken =
        named != nullptr ? named : find_user_routers().choice(std::string(kDefaultSocket));
    return taken == socket ? "" : " --socket " + for_shell(socket);
}

}  // namespace

std::string next_steps(const Config& config, const std::string& socket) {
    std::error_code error;
    const fs::path folder = fs::read_symlink("/proc/self/exe", error).parent_path();
    const NextProgram agent = agent_program(folder);
    const NextProgram control = control_program(folder);
    const auto heading = [](const std::string& text, const NextProgram& program) {
        return '\n' + text + (program.missing.empty() ? "" : " (first " + program.missing + ")") +
               ":\n    " + program.command;
    };
    std::string text;
    for (const PortConfig& port : config.ports) {
        for (const routing::Prefix& own : port.addresses) {
            text += (text.empty() ? "Posthaste listens on " : " and ") +
                    text_of(own.address, udp_port_of(config, port));
        }
    }
    const std::string secret = for_shell(default_secret_file(config));
    const std::string router = " --router " + address_for_agents(config) +
                               (secret.empty() ? "" : " --secret-file " + secret);
    return text + " (UDP), for up to " + std::to_string(config.agents.agents_max) +
           " agents. Ctrl-C stops it.\n" +
           (secret.empty() ? ""
                           : "Agents need the secret in " + secret +
                                 ". Copy that file to those on other hosts.\n") +
           heading("In a second terminal, start an agent that answers", agent) + router +
           " serve text/upper -- tr a-z A-Z\n" +
           heading("In a third one, ask it", {agent.command}) + router +
           " request text/upper hello\n" + heading("Look at the router", control) +
           socket_option(socket) + " show agents\n\n";
}

}  // namespace posthaste::controlplane
