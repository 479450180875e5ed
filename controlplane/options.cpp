// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/options.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <charconv>
#include <span>
#include <sstream>
#include <vector>

#include "controlplane/config/near_word.h"
#include "controlplane/process/help_formatter.h"
#include "controlplane/process/version.h"

namespace posthaste::controlplane {

namespace {

constexpr std::uint32_t kIdleMsMax = 3'600'000;

constexpr const char* kDescription =
    "posthaste: a message router for agents, on DPDK.\n"
    "Forwards frames to local agents directly, and to remote agents through their routers.";

constexpr const char* kExamples =
    "Examples:\n"
    "  posthaste --listen 127.0.0.1:4747            a router for this machine; needs no file or "
    "root\n"
    "  posthaste --listen :4747 --secret-file FILE  for all hosts; agents need a copy of FILE\n"
    "  posthaste --print-defaults > posthaste.ini   every key, with its meaning and default\n"
    "  posthaste --check posthaste.ini              exit status 0: valid, 1: syntax error, 2: "
    "refused\n"
    "  posthaste posthaste.ini                      run until SIGTERM; SIGHUP reloads the file\n"
    "  posthaste --exit-when-idle 200 pcap.ini      replay a capture, then exit\n"
    "\n"
    "Use posthastectl to inspect and change a running router.";

struct PrintOption {
    const char* name;
    Action action;
    const char* help;
};

constexpr PrintOption kPrintOptions[] = {
    {"--print-defaults",
     Action::print_defaults,
     "Print a configuration file with every key, its help and its default"},
    {"--print-commands", Action::print_commands, "Print the commands of posthastectl as JSON"},
    {"--print-metrics", Action::print_metrics, "Print the names and help of all metrics as JSON"},
    {"--print-findings", Action::print_findings, "Print all health checks as JSON"},
    {"--print-reasons",
     Action::print_reasons,
     "Print refusal reasons, drop reasons and capacities as JSON"},
};

std::string unknown_word(const std::string& word) {
    constexpr std::string_view known[] = {"--config",
                                          "--listen",
                                          "--secret-file",
                                          "--allow-anyone",
                                          "--check",
                                          "--elsewhere",
                                          "--print-defaults",
                                          "--print-commands",
                                          "--print-metrics",
                                          "--print-findings",
                                          "--print-reasons",
                                          "--print-plan",
                                          "--exit-when-idle",
                                          "--replace",
                                          "--log-level",
                                          "--help",
                                          "--version"};
    if (!word.starts_with('-')) {
        return word + ": unexpected argument";
    }
    const std::string_view near = near_word(word.substr(0, word.find('=')), known);
    return word + ": unknown option" +
           (near.empty() ? "" : ", did you mean " + std::string(near) + "?");
}

Answer refused(const std::string& why) {
    return {kExitMeaning, {}, "posthaste: " + why + "; see posthaste --help\n"};
}

struct Words {  // filled by CLI11
    std::string config_option;
    std::string config_positional;
    std::vector<std::string> listen;
    std::string secret_file;
    std::string check;
    std::string plan;
    std::string log_level;
    std::string exit_when_idle_ms;
    bool allow_anyone = false;
    bool elsewhere = false;
    bool replace = false;
};

std::optional<std::uint32_t> idle_ms(const std::string& text) {
    std::uint32_t value = 0;
    const char* end = text.data() + text.size();
    const auto [stop, error] = std::from_chars(text.data(), end, value);
    if (error != std::errc{} || stop != end || value < 1 || value > kIdleMsMax) {
        return std::nullopt;
    }
    return value;
}

// Adds the file, or the addresses in its place. `action` is the option that has set options.action.
std::expected<Options, Answer> with_source(Options options,
                                           const Words& words,
                                           const std::string& action,
                                           std::size_t files) {
    const bool reads = options.action == Action::check || options.action == Action::print_plan;
    if (!words.listen.empty()) {
        if (options.action != Action::run && !reads) {
            return std::unexpected(refused(action + " and --listen cannot be combined"));
        }
        if (files > 0) {
            return std::unexpected(refused(
                "--listen takes no file (" + words.config_option + words.config_positional +
                "); repeat --listen for more addresses, or leave it out and give the file a "
                "port with device = socket"));
        }
        options.listen = words.listen;
        options.secret_file = words.secret_file;
        options.allow_anyone = words.allow_anyone;
        return options;
    }
    if (options.action != Action::run) {
        options.config_path = options.action == Action::print_plan ? words.plan : words.check;
        if (files > 0) {
            return std::unexpected(
                refused(action + (reads ? " takes exactly one file" : " takes no file")));
        }
        return options;
    }
    if (files > 1) {
        return std::unexpected(refused("more than one configuration file given"));
    }
    options.config_path =
        words.config_option.empty() ? words.config_positional : words.config_option;
    if (options.config_path.empty()) {
        return std::unexpected(refused("no configuration file given"));
    }
    return options;
}

// Empty if --secret-file and --allow-anyone are used correctly.
std::string admission_error(const Words& words, const CLI::App& app) {
    const bool has_secret = app.count("--secret-file") > 0;
    if (has_secret && words.allow_anyone) {
        return "--secret-file and --allow-anyone cannot be combined";
    }
    if (has_secret && words.listen.empty()) {
        return "--secret-file requires --listen; in a file, write [tenant default] with "
               "secret_file";
    }
    if (words.allow_anyone && words.listen.empty()) {
        return "--allow-anyone requires --listen; in a file, give the port identity = open";
    }
    return has_secret && words.secret_file.empty() ? "--secret-file needs the name of a file" : "";
}

std::expected<Options, Answer> to_options(const Words& words, const CLI::App& app) {
    Options options;
    const bool check = app.count("--check") > 0;
    const std::size_t files = app.count("--config") + app.count("FILE");
    options.action = check ? Action::check : Action::run;
    std::string action = check ? "--check" : "";
    const bool plans = app.count("--print-plan") > 0;
    if (plans && check) {
        return std::unexpected(refused("--check and --print-plan cannot be combined"));
    }
    if (plans) {
        action = "--print-plan";
        options.action = Action::print_plan;
    }
    for (const PrintOption& print : kPrintOptions) {
        if (app.count(print.name) == 0) {
            continue;
        }
        if (!action.empty()) {
            return std::unexpected(refused(action + " and " + print.name + " cannot be combined"));
        }
        action = print.name;
        options.action = print.action;
    }
    if (app.count("--log-level") > 0) {
        options.log_level = log_level_from_text(words.log_level);
        if (!options.log_level) {
            return std::unexpected(refused("--log-level " + words.log_level +
                                           ": allowed: error, warning, notice, info, debug"));
        }
    }
    if (app.count("--exit-when-idle") > 0) {
        options.exit_when_idle_ms = idle_ms(words.exit_when_idle_ms);
        if (!options.exit_when_idle_ms) {
            return std::unexpected(refused("--exit-when-idle " + words.exit_when_idle_ms +
                                           ": allowed: a whole number, 1 to " +
                                           std::to_string(kIdleMsMax)));
        }
    }
    if (words.elsewhere && !check) {
        return std::unexpected(refused("--elsewhere requires --check"));
    }
    if (const std::string why = admission_error(words, app); !why.empty()) {
        return std::unexpected(refused(why));
    }
    options.elsewhere = words.elsewhere;
    options.replace = words.replace;
    if (words.replace && options.action != Action::run) {
        return std::unexpected(refused("--replace runs a router: it needs only a file"));
    }
    return with_source(options, words, action, files);
}

// With `listens`, --check and --print-plan take no file.
void declare_options(CLI::App& app, Words& words, bool listens) {
    const auto add_reader = [&app, listens](const char* name, std::string& file, const char* help) {
        if (listens) {
            app.add_flag(name)->description(help);
        } else {
            app.add_option(name, file, help)->type_name("FILE");
        }
    };
    app.footer(kExamples);
    app.set_help_flag("-h,--help", "Print this text");
    app.set_version_flag(
        "-V,--version", "posthaste " + std::string(version()), "Print the version");
    app.add_option("FILE", words.config_positional, "Configuration file to run")->type_name("");
    app.add_option("-c,--config", words.config_option, "Configuration file (alternative to FILE)")
        ->type_name("FILE");
    app.add_option("--listen",
                   words.listen,
                   "Run on a UDP socket without a configuration file: 127.0.0.1:4747, [::1]:4747, "
                   "localhost, or :4747 for all addresses; defaults to 127.0.0.1 and port 4747; "
                   "port 0 selects a free port; repeatable. Beyond loopback, add --secret-file or "
                   "--allow-anyone")
        ->allow_extra_args(false)
        ->delimiter(',')
        ->type_name("ADDRESS");
    app.add_option("--secret-file",
                   words.secret_file,
                   "With --listen: admit only agents that have the secret in FILE, which is "
                   "created if it does not exist")
        ->type_name("FILE");
    app.add_flag("--allow-anyone",
                 words.allow_anyone,
                 "With --listen: let anyone who reaches the port, also through a gate, register, "
                 "offer any capability and call every agent");
    add_reader("--check",
               words.check,
               "Check that a router can start on this host with this file (or with --listen), "
               "print its memory requirements and exit");
    app.add_flag("--elsewhere",
                 words.elsewhere,
                 "With --check: skip host-specific checks, to validate a file for another host");
    for (const PrintOption& print : kPrintOptions) {
        app.add_flag(print.name)->description(print.help);
    }
    add_reader("--print-plan",
               words.plan,
               "Print as JSON the cores and hugepages per NUMA node that the configuration needs "
               "on this host");
    app.add_flag("--replace",
                 words.replace,
                 "Initialize, then take over the ports and agents of the running router");
    app.add_option("--exit-when-idle",
                   words.exit_when_idle_ms,
                   "Drain and exit after MS milliseconds without a frame")
        ->type_name("MS");
    app.add_option(
           "--log-level",
           words.log_level,
           "error, warning, notice, info or debug; overrides log_level in the configuration file")
        ->type_name("LEVEL");
    app.add_flag("--selftest")
        ->description("Test two ports with real traffic; see posthaste --selftest --help");
}

}  // namespace

std::expected<Options, Answer> parse_options(int argc, const char* const* argv) {
    if (std::ranges::contains(std::span(argv, argv + argc), std::string_view("--strict"))) {
        return std::unexpected(refused(
            "--strict was removed, because --check now always refuses those gaps; delete it"));
    }
    CLI::App app(kDescription, "posthaste");
    HelpFormatter::install(app);
    Words words;
    declare_options(app, words, std::any_of(argv, argv + argc, [](std::string_view word) {
                        return word.substr(0, word.find('=')) == "--listen";
                    }));
    try {
        app.parse(argc, argv);
    } catch (const CLI::Success& asked) {  // --help, --version
        std::ostringstream out;
        std::ostringstream err;
        app.exit(asked, out, err);
        return std::unexpected(Answer{0, out.str(), err.str()});
    } catch (const CLI::ExtrasError&) {
        const std::vector<std::string> words_left = app.remaining();
        return std::unexpected(
            refused(words_left.empty() ? "too many arguments" : unknown_word(words_left.front())));
    } catch (const CLI::ParseError& error) {
        return std::unexpected(refused(error.what()));
    }
    if (app.count("--selftest") > 0) {  // main() has taken it if it is the first
        return std::unexpected(refused("--selftest must be the first argument"));
    }
    return to_options(words, app);
}

}  // namespace posthaste::controlplane
