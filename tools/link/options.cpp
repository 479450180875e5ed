// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/options.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <filesystem>
#include <memory>

#include "controlplane/process/help_formatter.h"
#include "controlplane/process/version.h"
#include "tools/daemon/duration_option.h"
#include "tools/daemon/log.h"
#include "tools/link/base/loopback.h"

namespace posthaste::link {

namespace {

constexpr int kWrongUsage = 2;
constexpr std::size_t kStreamsDefault = 1000;
constexpr std::size_t kProcessesDefault = 64;
constexpr std::size_t kAgentNameMax = 63;
constexpr int kSecondsMax = 1'000'000;

constexpr const char* kFooter =
    "Examples:\n"
    "  posthaste-link expose mcp/files --allow callers.txt -- some-mcp-server\n"
    "  posthaste-link expose a2a/planner --allow callers.txt 127.0.0.1:3003\n"
    "  posthaste-link connect mcp/files\n"
    "  posthaste-link connect a2a/planner --trust servers.txt --listen 3003\n"
    "\n"
    "Options may also follow the subcommand.\n"
    "An ADDRESS is PORT (on 127.0.0.1), HOST:PORT or [IPv6]:PORT.\n"
    "The --allow and --trust files list one id per line, with an optional comment.\n"
    "SIGHUP reloads these files.\n"
    "SIGTERM and SIGINT wait for open streams to finish; a second signal resets them.\n"
    "\n"
    "Exit status: 0 success, 1 failure, 2 usage error.";

constexpr const char* kExposeFooter =
    "To expose a command, give it after -- instead of ADDRESS. It runs once per stream, with the\n"
    "stream as its standard input and output and the caller's id in POSTHASTE_CALLER.\n"
    "It inherits only HOME, LOGNAME, PATH, SHELL, TERM and USER, and the variables of --env.\n"
    "To pass fewer of these six, name the ones to keep, as in --env PATH.\n"
    "It can read this user's files, including keys and secrets: use the service or a sandbox.\n"
    "Several processes may share one key file. SIGUSR1 lists the connected callers.\n"
    "NAME@PRIORITY*WEIGHT sets this provider's load balancing priority and weight.";

constexpr const char* kConnectFooter =
    "--trust or --trust-anyone is required with a gate, or with a router beyond loopback.\n"
    "Without --listen, standard input and output form a single stream, so any MCP client can run\n"
    "this as its \"command\". Several such processes may share one key file.";

// What the parser fills in besides Options.
struct Line {
    Options options;
    std::string address;
    double timeout_s = 5;
    double drain_timeout_s = -1;
    double silence_timeout_s = 600;
    double probe_interval_s = 0;
};

const CLI::Validator kNotEmpty(
    [](const std::string& text) { return text.empty() ? "it is empty" : ""; }, "");

const CLI::Validator kVariable(
    [](const std::string& text) {
        const std::string name = text.substr(0, text.find('='));
        return name.empty() || name.find_first_of(", /") != name.npos
                   ? "give the name of one variable, and repeat the option for others"
                   : "";
    },
    "");

void declare_agent(CLI::App& app, AgentOptions& agent) {
    app.add_option("--router",
                   agent.routers,
                   "HOST or HOST:PORT of a router, or wss://HOST:PORT of a gate; repeatable "
                   "(default: 127.0.0.1)")
        ->type_name("ADDRESS")
        ->allow_extra_args(false)
        ->transform([](const std::string& text) { return CLI::detail::trim_copy(text); })
        ->check(kNotEmpty);
    app.add_flag("--spread", agent.spread, "Order the routers by a hash of this host's name");
    app.add_option("--port", agent.port, "UDP port of the routers (default: 4747)")
        ->type_name("N")
        ->check(CLI::Range(1, 65535).description(""));
    app.add_option(
           "--name", agent.name, "Display name of this agent (default: the subcommand and NAME)")
        ->type_name("TEXT");
    app.add_option("--key-file",
                   agent.key_file,
                   "This agent's private key; created if missing (default: an ephemeral key)")
        ->type_name("FILE")
        ->check(kNotEmpty);
    app.add_option("--secret-file",
                   agent.secret_file,
                   "Tenant secret, for ports that require token authentication")
        ->type_name("FILE")
        ->check(kNotEmpty);
    const auto add_file = [&](const char* name, std::string& file, const char* help) {
        app.add_option(name, file, help)->type_name("FILE")->check(kNotEmpty);
    };
    add_file("--ca-file",
             agent.ca_file,
             "CA certificates for verifying a gate (default: the system trust store)");
    add_file("--cert-file", agent.cert_file, "Client certificate, for a gate that requires mTLS");
    add_file("--cert-key-file",
             agent.cert_key_file,
             "Private key of the client certificate (default: the --cert-file file)");
}

void declare_limits(CLI::App& verb,
                    Line& line,
                    const std::string& streams,
                    const std::string& drain) {
    verb.add_option("--max-streams",
                    line.options.streams_max,
                    "Maximum concurrent streams (default: " + streams + ")")
        ->type_name("N")
        ->check(CLI::Range(1, 100'000).description(""));
    verb.add_option("--drain-timeout",
                    line.drain_timeout_s,
                    "Maximum time to wait for open streams after SIGTERM (default: " + drain + ")")
        ->type_name("DURATION")
        ->transform(as_seconds(0, kSecondsMax));
    verb.add_option("--silence-timeout",
                    line.silence_timeout_s,
                    "How long streams survive a network outage; set it on both ends (default: 10m)")
        ->type_name("DURATION")
        ->transform(as_seconds(1, kSecondsMax));
}

void declare_expose(CLI::App& app, Line& line) {
    CLI::App& verb = *app.add_subcommand("expose", "Expose a server or command as a capability");
    verb.footer(std::string(kExposeFooter) + '\n' + kDurationHelp);
    verb.add_option("NAME", line.options.name, "Capability name to offer")
        ->required()
        ->type_name("");
    verb.add_option("ADDRESS", line.address, "Server address; unix:PATH for a Unix socket")
        ->type_name("");
    CLI::Option* const allow =
        verb.add_option("--allow", line.options.list_file, "File of authorized caller ids")
            ->type_name("FILE")
            ->check(kNotEmpty);
    verb.add_flag("--allow-anyone",
                  line.options.anyone,
                  "Allow calls from any agent that can reach this one")
        ->excludes(allow);
    verb.add_option("--env",
                    line.options.variables,
                    "Pass this environment variable to the command; repeatable")
        ->type_name("NAME[=VALUE]")
        ->allow_extra_args(false)
        ->check(kVariable);
    verb.add_option("--probe-interval",
                    line.probe_interval_s,
                    "Interval between health checks of an idle server, using an empty connection "
                    "(default: off)")
        ->type_name("DURATION")
        ->transform(as_seconds(0, kSecondsMax));
    declare_limits(verb, line, "1000; 64 with a command", "30s");
}

void declare_connect(CLI::App& app, Line& line) {
    CLI::App& verb = *app.add_subcommand(
        "connect", "Tunnel standard input and output, or TCP connections, to a capability");
    verb.footer(std::string(kConnectFooter) + '\n' + kDurationHelp);
    verb.add_option("NAME", line.options.name, "Capability name to connect to")
        ->required()
        ->type_name("");
    verb.add_option("--listen",
                    line.address,
                    "Accept TCP connections on this address; port 0 selects a free port")
        ->type_name("ADDRESS")
        ->check(kNotEmpty);
    CLI::Option* const trust =
        verb.add_option("--trust", line.options.list_file, "File of trusted provider ids")
            ->type_name("FILE")
            ->check(kNotEmpty);
    verb.add_flag("--trust-anyone",
                  line.options.anyone,
                  "Call any agent that offers the name (the default with a router on loopback)")
        ->excludes(trust);
    verb.add_flag("--spread",
                  line.options.spread,
                  "Load-balance connections across providers; for stateless servers");
    verb.add_option("--timeout",
                    line.timeout_s,
                    "How long a stream waits for a provider to become available (default: 5s)")
        ->type_name("DURATION")
        ->transform(as_seconds(0, kSecondsMax));
    declare_limits(verb, line, "1000", "30s; 1s without --listen");
}

// The library alone knows how an offer is written.
bool is_offer(const std::string& text) {
    const std::array<const char*, 2> offers = {text.c_str(), nullptr};
    const ph_options options{.capabilities = offers.data()};
    return std::unique_ptr<ph_core, decltype(&ph_core_delete)>(ph_core_new(&options, 1, 0),
                                                               ph_core_delete) != nullptr;
}

// Returns what is wrong, or nothing.
std::string fault_of(const Line& line) {
    const Options& options = line.options;
    const bool exposes = options.verb == Options::Verb::expose;
    if (!exposes && !options.command.empty()) {
        return "only expose takes a command after --";
    }
    if (options.verb == Options::Verb::id) {
        return options.agent.key_file.empty() ? "id needs --key-file FILE" : "";
    }
    if (exposes ? !is_offer(options.name) : ph_to_all(options.name.c_str()).capability[0] == 0) {
        return "'" + options.name +
               "' is not a valid capability name; use lower-case words and digits, joined by / . - "
               "or _, as in mcp/files";
    }
    if (!options.agent.tls_files().empty() &&
        options.agent.router_list().find("wss://") == std::string::npos) {
        return "certificates are for a gate; write its address as --router wss://HOST:PORT";
    }
    if (exposes && options.list_file.empty() && !options.anyone) {
        return "expose opens the server to other agents; list their ids with --allow FILE, or pass "
               "--allow-anyone";
    }
    if (options.list_file.empty() && !options.anyone && !are_on_loopback(options.agent.routers)) {
        return "through a gate or a router beyond loopback, other hosts can offer " + options.name +
               "; list the ids of your servers with --trust FILE, or pass --trust-anyone";
    }
    if (exposes && line.address.empty() == options.command.empty()) {
        return "expose needs one server; give its ADDRESS, or its command after --";
    }
    if (options.command.empty() ? !options.variables.empty() : line.probe_interval_s != 0) {
        return "--env is for a command, and --probe-interval for an ADDRESS; leave it out";
    }
    if (exposes && options.address && options.address->port == 0) {
        return "port 0 is invalid for a server; specify its port";
    }
    return "";
}

Duration duration_of(double seconds) {
    return duration_cast<Duration>(std::chrono::duration<double>(seconds));
}

// The prefix may be left out before a path that cannot be meant as a command.
std::optional<std::string> socket_path_in(const std::string& text) {
    if (text.starts_with("unix:")) {
        return text.substr(text.find(':') + 1);
    }
    std::error_code missing;
    const bool is_path = (text.starts_with('/') || text.starts_with("./")) &&
                         !std::filesystem::is_regular_file(text, missing);
    return is_path || std::filesystem::is_socket(text, missing) ? std::optional(text)
                                                                : std::nullopt;
}

std::expected<void, std::string> take_address(const std::string& text, Options& options) {
    const bool listens = options.verb != Options::Verb::expose;
    // The port has no authentication, so opening it to other hosts must be explicit.
    if (listens && text.starts_with(':') && std::ranges::count(text, ':') == 1) {
        return std::unexpected("--listen " + text + ": write " + text.substr(1) +
                               " for this host only, or '*" + text + "' for all addresses");
    }
    const auto address =
        listens ? HostAndPort::for_listener(text, std::nullopt) : HostAndPort::from_text(text);
    if (address || listens) {
        return address.transform([&](const HostAndPort& found) { options.address = found; });
    }
    if (const std::optional<std::string> path = socket_path_in(text)) {
        return SocketAddress::from_path(*path).transform(
            [&](const SocketAddress& found) { options.path = found; });
    }
    return std::unexpected(address.error() +
                           "; a Unix socket is unix:PATH, and a command comes after --");
}

std::expected<Options, std::string> complete(Line line) {
    Options& options = line.options;
    if (!line.address.empty()) {
        if (const auto taken = take_address(line.address, options); !taken) {
            return std::unexpected(taken.error());
        }
    }
    if (const std::string fault = fault_of(line); !fault.empty()) {
        return std::unexpected(fault);
    }
    if (options.agent.name.empty()) {
        const std::string verb = options.verb == Options::Verb::expose ? "expose " : "connect ";
        options.agent.name = (verb + options.name).substr(0, kAgentNameMax);
    }
    if (options.streams_max == 0) {
        options.streams_max = options.command.empty() ? kStreamsDefault : kProcessesDefault;
    }
    // An MCP client kills its server 2 s after SIGTERM.
    const bool is_stdio = options.verb == Options::Verb::connect && !options.address;
    const double drain_s = line.drain_timeout_s >= 0 ? line.drain_timeout_s : is_stdio ? 1 : 30;
    options.drain_timeout = duration_of(drain_s);
    options.timeout = duration_of(line.timeout_s);
    options.silence_timeout = duration_of(line.silence_timeout_s);
    options.probe_interval = duration_of(line.probe_interval_s);
    return options;
}

// A usage error may quote a URL that was meant for --router.
std::string without_credentials(std::string text, const std::vector<std::string>& words) {
    for (const std::string& word : words) {
        if (word.find("://") == word.npos) {
            continue;
        }
        AgentOptions quoted;
        quoted.routers = {word};
        const std::string label = quoted.router_list();
        for (std::size_t at = 0; (at = text.find(word, at)) != text.npos; at += label.size()) {
            text.replace(at, word.size(), label);
        }
    }
    return text;
}

}  // namespace

std::expected<Options, int> parse_options(std::vector<std::string> words) {
    Line line;
    if (const auto dashes = std::ranges::find(words, "--"); dashes != words.end()) {
        line.options.command.assign(dashes + 1, words.end());
        words.erase(dashes, words.end());
    }
    CLI::App app(
        "posthaste-link: encrypted tunnels for TCP and standard I/O, addressed by capability name.",
        "posthaste-link");
    controlplane::HelpFormatter::install(app);
    app.set_version_flag("-V,--version",
                         "posthaste-link " + std::string(controlplane::version()),
                         "Print the version");
    app.fallthrough()->require_subcommand(0, 1)->footer(kFooter);
    declare_agent(app, line.options.agent);
    app.add_flag(
        "--check", line.options.only_checks, "Validate the options and the id file, then exit");
    declare_expose(app, line);
    declare_connect(app, line);
    app.add_subcommand("id", "Print the id of --key-file, for use in --allow and --trust files")
        ->footer("");
    try {
        app.parse(std::vector<std::string>(words.rbegin(), words.rend()));
    } catch (const CLI::Success& request) {
        return std::unexpected(app.exit(request));
    } catch (const CLI::ParseError& error) {
        say(without_credentials(error.what(), words) + "; see posthaste-link --help");
        return std::unexpected(kWrongUsage);
    }
    if (app.get_subcommands().empty()) {
        say("specify expose, connect or id; see posthaste-link --help");
        return std::unexpected(kWrongUsage);
    }
    line.options.verb = app.got_subcommand("expose")    ? Options::Verb::expose
                        : app.got_subcommand("connect") ? Options::Verb::connect
                                                        : Options::Verb::id;
    return complete(std::move(line)).transform_error([&words](const std::string& fault) {
        say(without_credentials(fault, words));
        return kWrongUsage;
    });
}

}  // namespace posthaste::link
