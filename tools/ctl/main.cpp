// SPDX-License-Identifier: BSD-3-Clause
// posthastectl: the operator's client. It parses its own options, then runs one command, a batch
// from a pipe, or an interactive session. It does not need DPDK.
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <iostream>
#include <string>
#include <utility>
#include <vector>

#include "controlplane/command/protocol.h"
#include "controlplane/files/user_folder.h"
#include "controlplane/process/help_formatter.h"
#include "controlplane/process/version.h"
#include "tools/ctl/batch.h"
#include "tools/ctl/check.h"
#include "tools/ctl/command.h"
#include "tools/ctl/doctor/doctor.h"
#include "tools/ctl/interactive.h"
#include "tools/ctl/router_program.h"

namespace posthaste::tools {
namespace {

constexpr const char* kDescription =
    "posthastectl: inspect and control a running Posthaste router.";

constexpr const char* kFooter =
    "Without COMMAND, starts an interactive shell with history and completion, or reads one\n"
    "command per line from a pipe and stops at the first error.\n"
    "Without --socket, connects to the default socket, or else to the router that this user\n"
    "started on socket ports, for example with posthaste --listen.\n"
    "Options may also follow the command. To list the commands: posthastectl help\n"
    "To check this host's prerequisites: posthastectl doctor [--help]\n"
    "To test two NIC ports with real traffic: posthastectl selftest [--help]\n"
    "\n"
    "Examples:\n"
    "  posthastectl show ports\n"
    "  posthastectl lookup 6ba7b810-9dad-41d1-80b4-00c04fd430c8\n"
    "  posthastectl --json show drops | jq '.drops[] | select(.port == \"edge0\")'\n"
    "  posthastectl events --topic members\n"
    "\n"
    "Exit status: 0 success, 1 refused by the router, 2 usage error, 3 router not reachable.\n"
    "check: 0 ok, 1 warning, 2 critical or router not reachable, 3 unknown: usage error, or no\n"
    "permission for the socket.\n"
    "cluster check: 0 healthy, 1 routers are inconsistent, missing or unhealthy, 2 some routers\n"
    "did not respond, or this router is not in a cluster.\n"
    "cluster keys: 1 if a member has failed.\n"
    "drain: 1 if agents have stayed.\n"
    "policy explain: 0 allowed, 1 refused or redirected, or the result depends on the port.";

struct Line {
    Settings settings;
    std::vector<std::string> words;
    bool help = false;
    double timeout_s = 5.0;
};

void declare(CLI::App& app, Line& line) {
    app.set_help_flag();
    app.set_version_flag("-V,--version",
                         "posthastectl " + std::string(controlplane::version()),
                         "Print the version");
    app.add_flag("-h,--help", line.help, "Print this text, or the help of a command");
    app.add_option("-s,--socket", line.settings.socket, "The router's admin socket")
        ->envname(std::string(controlplane::kSocketVariable))
        ->default_str(std::string(controlplane::kDefaultSocket))
        ->type_name("PATH");
    app.add_option(
           "-t,--timeout", line.timeout_s, "Response timeout; at least two minutes for reload")
        ->check(CLI::Range(0.001, 3'600.0))
        ->default_str("5")
        ->type_name("SECONDS");
    app.add_flag("-j,--json", line.settings.json, "Print data and errors as JSON on stdout");
    app.add_flag("-w,--wide", line.settings.wide, "Show all columns of tables");
    app.add_flag("-k,--keep-going",
                 line.settings.keep_going,
                 "When reading commands from a pipe, continue after an error");
    app.allow_extras();
    app.footer(kFooter);
}

int print(const Result& result) {
    std::cout << result.out << std::flush;
    std::cerr << result.err;
    return result.exit_code;
}

Result refuse_to_choose(const std::vector<std::string>& sockets, const Line& line) {
    const std::string cause = std::to_string(sockets.size()) + " routers of this user are running";
    if (!line.words.empty() && line.words.front() == "check") {
        return check_unknown(cause + "; select one with --socket", line.settings);
    }
    std::string text =
        cause + "; select one, or set " + std::string(controlplane::kSocketVariable) + ":";
    for (const std::string& socket : sockets) {
        text += " --socket " + socket + (socket == sockets.back() ? "" : " or");
    }
    return failure(line.settings, kExitUsage, controlplane::code::usage, text);
}

int run(int argc, char** argv) {
    CLI::App app(kDescription, "posthastectl");
    controlplane::HelpFormatter::install(app);
    Line line;
    line.settings.socket = controlplane::kDefaultSocket;
    declare(app, line);
    try {
        app.parse(argc, argv);
    } catch (const CLI::CallForVersion& version) {
        std::cout << version.what() << '\n';
        return kExitOk;
    } catch (const CLI::ParseError& error) {
        const std::vector<std::string> all(argv + 1, argv + argc);
        line.settings.json = line.settings.json || std::ranges::count(all, "--json") > 0 ||
                             std::ranges::count(all, "-j") > 0;
        if (const auto words = app.remaining(); !words.empty() && words.front() == "check") {
            return print(check_unknown(error.what(), line.settings));
        }
        return print(failure(line.settings,
                             kExitUsage,
                             controlplane::code::usage,
                             std::string(error.what()) + "; see posthastectl --help"));
    }
    line.words = app.remaining();
    line.settings.timeout_ms = static_cast<int>(line.timeout_s * 1'000);
    if (line.help && line.words.empty()) {
        std::string text = app.help();
        const std::string_view options = "[OPTIONS]";
        if (const std::size_t at = text.find(options); at != std::string::npos) {
            text.insert(at + options.size(), " [COMMAND...]");
        }
        std::cout << text;
        return kExitOk;
    }
    if (line.help) {
        line.words.insert(line.words.begin(), "help");
    }
    const controlplane::UserRouters found =
        app.count("--socket") > 0 ? controlplane::UserRouters{} : controlplane::find_user_routers();
    const std::string choice = found.choice(line.settings.socket);
    const bool is_ambiguous = choice.empty() && !found.sockets.empty();
    line.settings.socket = is_ambiguous ? found.sockets.front() : choice;
    for (const auto& [name, run_local] :
         {std::pair("doctor", &doctor::run_doctor), std::pair("selftest", &run_selftest)}) {
        if (line.words.size() > 1 && line.words[0] == "help" && line.words[1] == name) {
            return print(run_local({"--help"}, line.settings));
        }
        if (!line.words.empty() && line.words[0] == name) {
            return print(run_local({line.words.begin() + 1, line.words.end()}, line.settings));
        }
    }
    // All routers have the same help.
    if (is_ambiguous && (line.words.empty() || line.words.front() != "help")) {
        return print(refuse_to_choose(found.sockets, line));
    }
    RouterClient router(line.settings.socket, line.settings.timeout_ms);
    if (app.count("--socket") == 0 && found.sockets.empty()) {
        router.search_with([&choice] { return controlplane::find_user_routers().choice(choice); });
    }
    if (!line.words.empty()) {
        return print(run_command(router, line.words, line.settings, [](const std::string& part) {
            std::cout << part << std::flush;
        }));
    }
    return ::isatty(STDIN_FILENO) == 1 ? run_interactive(router, line.settings)
                                       : run_batch(router, line.settings, std::cin);
}

}  // namespace
}  // namespace posthaste::tools

int main(int argc, char** argv) {
    return posthaste::tools::run(argc, argv);
}
