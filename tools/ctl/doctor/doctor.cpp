// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/doctor/doctor.h"

#include <algorithm>
#include <array>
#include <format>

#include "controlplane/command/protocol.h"
#include "tools/ctl/doctor/checks.h"
#include "tools/ctl/doctor/nic_guard.h"
#include "tools/ctl/doctor/offer.h"
#include "tools/ctl/text.h"

namespace posthaste::tools::doctor {
namespace {

constexpr const char* kDoctorHelp =
    R"(Usage: posthastectl doctor [--config FILE | --all | --ini | --nics LIST] [--json]

Checks whether this host is ready to run a router: CPU, clock, cores, hugepages, NUMA nodes,
IOMMU, NICs with their drivers and firmware, and kernel interfaces. Lists missing prerequisites
and the commands to fix them. It makes no changes and does not need a running router.

Options:
  --config FILE  Check only the ports, cores and memory that this file uses
                 (default: those of a running router whose ports are all sockets,
                 or else /etc/posthaste/posthaste.ini, if it exists)
  --all          Check all NICs and interfaces without reading a configuration file
  --ini          Print a configuration for this host's unused NICs
  --nics LIST    Check only whether the NICs with these comma-separated PCI addresses may be
                 taken from the kernel, as posthaste.service does before it binds them
  -j,--json      Print results and errors as JSON

Examples:
  posthastectl doctor --ini > posthaste.ini
  posthastectl doctor --config posthaste.ini

Exit status: 0 no problem (there may be warnings), 1 problems, or --ini finds no port,
2 usage error, or the file is unreadable or invalid.
)";

constexpr std::array<const char*, 4> kLevelNames = {"ok", "note", "warning", "problem"};

struct DoctorOptions {
    std::string config;
    Words nics;
    bool ini = false;
    bool is_default = false;  // no option has chosen what to examine
};

std::expected<DoctorOptions, std::string> parse_options(const Words& arguments) {
    DoctorOptions options;
    int choices = 0;
    for (std::size_t i = 0; i < arguments.size(); ++i, ++choices) {
        const std::string& word = arguments[i];
        if (word == "--ini") {
            options.ini = true;
        } else if (word == "--config") {
            options.config = ++i < arguments.size() ? arguments[i] : "";
        } else if (word.starts_with("--config=")) {
            options.config = word.substr(word.find('=') + 1);
        } else if (word == "--nics" || word.starts_with("--nics=")) {
            const std::string list = word != "--nics"         ? word.substr(word.find('=') + 1)
                                     : ++i < arguments.size() ? arguments[i]
                                                              : "";
            for (const std::string& address : split(list, ", ")) {
                options.nics.push_back(dataplane::DeviceString(address).name());
            }
            if (options.nics.empty()) {
                return std::unexpected(std::string("--nics needs PCI addresses"));
            }
        } else if (word != "--all") {
            return std::unexpected("doctor has no option '" + word + "'");
        }
        if (word.starts_with("--config") && options.config.empty()) {
            return std::unexpected(std::string("--config needs a file"));
        }
    }
    if (choices > 1) {
        return std::unexpected(std::string("give only one of --config, --all, --ini and --nics"));
    }
    options.is_default = choices == 0;
    // If this user may not look into its folder, the error about the file says so.
    if (std::error_code error; choices == 0 && (fs::exists(kDefaultConfig, error) || error)) {
        options.config = kDefaultConfig;
    }
    return options;
}

// Of the router at the admin socket, if it runs and all its ports are sockets.
std::optional<Needs> needs_of_socket_router(const Settings& settings) {
    const auto answer = RouterClient(settings.socket, settings.timeout_ms).ask({"show", "config"});
    if (!answer || !(*answer)["ok"].get<bool>() || !(*answer)["data"].is_object()) {
        return std::nullopt;
    }
    auto needs = parse_needs((*answer)["data"].value("text", ""), settings.socket);
    if (!needs || !needs->has_only_sockets()) {
        return std::nullopt;
    }
    needs->is_of_router = true;
    return std::move(*needs);
}

std::ptrdiff_t count_of(const Findings& findings, Level level) {
    return std::ranges::count(findings, level, &Finding::level);
}

std::string level_name(Level level) {
    return kLevelNames.at(static_cast<std::size_t>(level));
}

std::string findings_text(const Findings& findings) {
    constexpr int kLevelWidth = 9;
    constexpr int kTopicWidth = 11;
    std::string text;
    bool has_commands = false;
    for (const Finding& finding : findings) {
        text += std::format("{:{}}{:{}}{}\n",
                            level_name(finding.level),
                            kLevelWidth,
                            finding.topic,
                            kTopicWidth,
                            printable(join({finding.subject, finding.text}, ": ")));
        for (const std::string& command : finding.commands) {
            text += std::string(kLevelWidth + kTopicWidth + 2, ' ') + command + '\n';
            has_commands = true;
        }
    }
    const auto counted = [&](Level level) {
        const auto count = count_of(findings, level);
        return std::to_string(count) + " " + level_name(level) + (count == 1 ? "" : "s");
    };
    return std::format("{}\n{}, {}.{}\n",
                       text,
                       counted(Level::problem),
                       counted(Level::warning),
                       has_commands ? " Nothing was changed; run the commands as root." : "");
}

std::string json_text(const Json& json) {
    return json.dump(2, ' ', false, Json::error_handler_t::replace) + '\n';
}

std::string findings_json(const Findings& findings, const Needs& needs) {
    Json rows = Json::array();
    for (const Finding& finding : findings) {
        rows.push_back({{"level", level_name(finding.level)},
                        {"topic", finding.topic},
                        {"subject", finding.subject},
                        {"text", finding.text},
                        {"commands", finding.commands}});
    }
    return json_text({{"config", needs.path.empty() ? Json() : Json(needs.path)},
                      {"problems", count_of(findings, Level::problem)},
                      {"warnings", count_of(findings, Level::warning)},
                      {"findings", rows}});
}

// JSON: {nics: [{address, use: "free"|"unsettled"|"expected"|"hidden"|"certain", text}]}
Result check_nics(const Words& addresses, bool as_json) {
    constexpr std::array<const char*, 5> kUseNames = {
        "free", "unsettled", "expected", "hidden", "certain"};
    const Machine machine = read_machine("/", read_interfaces(), addresses);
    const NicGuard guard(machine, addresses);
    Findings findings;
    Json rows = Json::array();
    for (const std::string& address : addresses) {
        const NicVerdict verdict = guard.check_for_binding(address);
        const std::string text =
            verdict.is_refused()    ? "stays with the kernel: " + verdict.cause + "; " + verdict.fix
            : verdict.cause.empty() ? "not in use by the kernel"
                                    : "not in use by the kernel, but " + verdict.cause;
        findings.push_back(
            {verdict.is_refused() ? Level::problem : Level::ok, "card", address, text});
        rows.push_back({{"address", address},
                        {"use", kUseNames.at(static_cast<std::size_t>(verdict.use))},
                        {"text", text}});
    }
    return {.exit_code = count_of(findings, Level::problem) > 0 ? kExitFailed : kExitOk,
            .out = as_json ? json_text({{"nics", rows}}) : findings_text(findings)};
}

}  // namespace

Result run_doctor(const Words& arguments, const Settings& settings) {
    namespace code = controlplane::code;
    if (has(arguments, "--help")) {
        return {.out = kDoctorHelp};
    }
    const auto options = parse_options(arguments);
    if (!options) {
        return failure(settings,
                       kExitUsage,
                       code::usage,
                       options.error() + "; see posthastectl doctor --help");
    }
    if (!options->nics.empty()) {
        return check_nics(options->nics, settings.json);
    }
    const auto running = options->is_default ? needs_of_socket_router(settings) : std::nullopt;
    const auto needs = running || options->config.empty() ? running.value_or(Needs{})
                                                          : load_needs(options->config);
    if (!needs) {
        if (settings.json) {
            return failure(settings, kExitUsage, code::bad_config, needs.error());
        }
        return {.exit_code = kExitUsage,
                .err = printable_lines(needs.error()) +
                       "\nTo examine the machine without a file: posthastectl doctor --all\n"};
    }
    const Machine machine = read_machine("/", read_interfaces(), needs->cards());
    if (options->ini) {
        const auto ini = offer_ini(machine);
        if (!ini) {
            return failure(settings,
                           kExitFailed,
                           code::not_found,
                           "no unused NIC or interface found; posthastectl doctor --all says why");
        }
        return {.out = settings.json ? json_text({{"ini", *ini}}) : *ini};
    }
    const Findings findings = examine(machine, *needs);
    return {.exit_code = count_of(findings, Level::problem) > 0 ? kExitFailed : kExitOk,
            .out = settings.json ? findings_json(findings, *needs) : findings_text(findings)};
}

}  // namespace posthaste::tools::doctor
