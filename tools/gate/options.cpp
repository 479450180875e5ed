// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/options.h"

#include <CLI/CLI.hpp>
#include <algorithm>

#include "controlplane/process/help_formatter.h"
#include "controlplane/process/version.h"
#include "tools/daemon/duration_option.h"
#include "tools/daemon/log.h"
#include "tools/gate/addresses.h"
#include "tools/gate/upgrade.h"

namespace posthaste::gate {

namespace {

constexpr const char* kFooter =
    "Examples:\n"
    "  posthaste-gate --listen :4748 --cert gate.pem --key gate.key --router 127.0.0.1:4747\n"
    "  posthaste-gate --listen 127.0.0.1:4748 --behind-proxy 127.0.0.1\n"
    "\n"
    "Agents use wss://HOST:4748 as their router address. Without --cert, the gate serves\n"
    "unencrypted ws://, which is allowed only on loopback or behind a proxy.\n"
    "SIGHUP reloads the certificates, and closes the connections of revoked ones. SIGTERM\n"
    "starts a graceful shutdown.\n"
    "The exit status is 2 for invalid options or files, and 1 for other startup failures.";

struct Line {
    Options options;
    std::string listen;
    std::vector<std::string> routers{"127.0.0.1"};
    std::string http;
    std::vector<std::string> http_allow_from;
    std::vector<std::string> proxies;
    double connection_age_s = 0;
    double drain_timeout_s = 5;
};

auto option_adder(CLI::App& app) {
    return [&app](const char* name, auto& value, const char* kind, const char* help) {
        const CLI::Validator not_empty(
            [](const std::string& text) { return text.empty() ? "it is empty" : ""; }, "");
        return app.add_option(name, value, help)->type_name(kind)->check(not_empty);
    };
}

void declare_endpoints(CLI::App& app, Line& line) {
    Options& options = line.options;
    const auto add = option_adder(app);
    add("--listen",
        line.listen,
        "ADDRESS",
        "Listen on HOST:PORT, or :PORT for all addresses (default: :4748, or 127.0.0.1:4748 "
        "without --cert)");
    add("--router",
        line.routers,
        "ADDRESS",
        "HOST or HOST:PORT of a router's edge port; repeatable, or a comma-separated list. The "
        "gate fails over between all their addresses (default: 127.0.0.1:4747)")
        ->allow_extra_args(false);
    app.add_flag("--spread", options.spread, "Order the routers by a hash of this host's name");
    CLI::Option* const cert = add("--cert",
                                  options.cert_file,
                                  "FILE",
                                  "Server certificate followed by its chain, in PEM format");
    add("--key", options.key_file, "FILE", "Unencrypted private key (default: the --cert file)")
        ->needs(cert);
    CLI::Option* const client_ca =
        add("--client-ca",
            options.client_ca_file,
            "FILE",
            "Require a client certificate signed by one of these root or intermediate CAs (mTLS)")
            ->needs(cert);
    add("--client-crl",
        options.client_crl_file,
        "FILE",
        "Reject the client certificates that these CRLs revoke, in PEM format")
        ->needs(client_ca);
    add("--origin",
        options.origins,
        "URL",
        "Allow browser clients from this origin, or * for all; repeatable (default: none)")
        ->allow_extra_args(false);
    add("--behind-proxy",
        line.proxies,
        "NETWORK",
        "Accept connections only from these proxies and trust their X-Forwarded-For header; "
        "repeat it for each proxy of a chain")
        ->allow_extra_args(false);
    add("--http",
        line.http,
        "ADDRESS",
        "Address for /metrics, /readyz, /livez and /connections (default: 127.0.0.1, on the "
        "--listen port plus 5000)");
    add("--http-allow-from",
        line.http_allow_from,
        "NETWORK",
        "Let this network read /connections too; repeatable (default: only loopback)")
        ->allow_extra_args(false);
}

void declare_limits(CLI::App& app, Line& line) {
    Options& options = line.options;
    const auto add = option_adder(app);
    add("--max-connections",
        options.connections_max,
        "N",
        "Maximum concurrent connections (default: 10000)")
        ->check(CLI::Range(1, 500'000).description(""));
    add("--max-per-address",
        options.per_address_max,
        "N",
        "Maximum connections per IP address or IPv6 /64 (default: any unused capacity)")
        ->check(CLI::Range(1, 500'000).description(""));
    add("--max-agents-per-address",
        options.agents_per_address_max,
        "N",
        "Maximum registrations per IP address or IPv6 /64, including those that outlive their "
        "connections (default: no limit)")
        ->check(CLI::Range(1, 100'000).description(""));
    add("--max-connection-age",
        line.connection_age_s,
        "DURATION",
        "Make clients reconnect and authenticate again within this time (default: no limit)")
        ->transform(link::as_seconds(1, 100'000'000));
    add("--drain-timeout",
        line.drain_timeout_s,
        "DURATION",
        "Maximum time to wait for traffic to stop after SIGTERM (default: 5s)")
        ->transform(link::as_seconds(0, 1'000'000));
}

std::expected<link::HostAndPort, std::string> router_in(const std::string& text) {
    if (routing::IpAddress::from_text(text)) {
        return link::HostAndPort{text, 4747};
    }
    const bool has_port = text.find(':') != text.npos && !text.ends_with(']');
    return link::HostAndPort::from_text(has_port ? text : text + ":4747");
}

// Each value is a list with commas. Blanks around its items do not count.
std::expected<std::vector<link::HostAndPort>, std::string> routers_in(
    const std::vector<std::string>& values) {
    std::vector<link::HostAndPort> routers;
    for (const std::string& value : values) {
        for (std::size_t at = 0; at <= value.size();) {
            const std::size_t end = std::min(value.find(',', at), value.size());
            const std::string item = CLI::detail::trim_copy(value.substr(at, end - at));
            at = end + 1;
            if (item.empty()) {
                return std::unexpected("--router '" + value +
                                       "' has an empty item; write A,B without a space");
            }
            const auto router = router_in(item);
            if (!router || router->port == 0) {
                return std::unexpected(
                    router ? "port 0 is invalid for --router; specify the router's port"
                           : router.error());
            }
            routers.push_back(*router);
        }
    }
    return routers;
}

// The gate compares IPv4-mapped addresses as IPv4.
std::expected<std::vector<routing::Prefix>, std::string> networks_in(
    const std::vector<std::string>& values) {
    constexpr int kMappedBits = 96;
    std::vector<routing::Prefix> networks;
    for (const std::string& text : values) {
        const auto address = IpAddress::from_text(text);
        auto network =
            address ? routing::Prefix{*address, static_cast<std::uint8_t>(8 * address->size())}
                    : routing::Prefix::from_text(text);
        if (!network) {
            return std::unexpected("'" + text +
                                   "' is not a valid network; use 10.0.0.7 or 10.0.0.0/24");
        }
        if (const IpAddress inner = unmapped(network->address);
            inner != network->address && network->length >= kMappedBits) {
            network = {inner, static_cast<std::uint8_t>(network->length - kMappedBits)};
        }
        networks.push_back(*network);
    }
    return networks;
}

std::expected<Options, std::string> complete(Line line) {
    Options& options = line.options;
    const bool is_plain = options.cert_file.empty();
    const auto listen = link::HostAndPort::for_listener(!line.listen.empty() ? line.listen
                                                        : is_plain           ? "4748"
                                                                             : ":4748",
                                                        4748);
    const auto routers = routers_in(line.routers);
    const auto http = link::HostAndPort::for_listener(line.http.empty() ? "0" : line.http, 9748);
    if (!listen || !routers || !http) {
        return std::unexpected(!listen    ? listen.error()
                               : !routers ? routers.error()
                                          : http.error());
    }
    options.listen = *listen;
    options.routers = *routers;
    options.http = line.http.empty() ? std::nullopt : std::optional(*http);
    const auto proxies = networks_in(line.proxies);
    const auto readers = networks_in(line.http_allow_from);
    if (!proxies || !readers) {
        return std::unexpected(!proxies ? proxies.error() : readers.error());
    }
    options.proxies = *proxies;
    options.http_allow_from = *readers;
    for (std::string& origin : options.origins) {
        const std::optional<std::string> usual = origin == "*" ? origin : usual_origin(origin);
        if (!usual) {
            return std::unexpected(
                "'" + origin + "' is not a valid origin; use https://HOST or https://HOST:PORT");
        }
        origin = *usual;
    }
    if (is_plain && options.proxies.empty() && !is_loopback_name(options.listen.host)) {
        return std::unexpected<std::string>(
            "without TLS the gate listens only on loopback; give it --cert and --key, or specify "
            "your proxy with --behind-proxy");
    }
    options.key_file = options.key_file.empty() ? options.cert_file : options.key_file;
    options.connection_age_max =
        duration_cast<link::Duration>(std::chrono::duration<double>(line.connection_age_s));
    options.drain_timeout =
        duration_cast<link::Duration>(std::chrono::duration<double>(line.drain_timeout_s));
    return options;
}

}  // namespace

std::expected<Options, int> parse_options(int count, char** words) {
    Line line;
    CLI::App app("posthaste-gate: connect agents to a router over WebSocket and TLS.",
                 "posthaste-gate");
    controlplane::HelpFormatter::install(app);
    app.set_version_flag("-V,--version",
                         "posthaste-gate " + std::string(controlplane::version()),
                         "Print the version");
    app.footer(std::string(kFooter) + '\n' + link::kDurationHelp);
    declare_endpoints(app, line);
    declare_limits(app, line);
    app.add_flag(
        "--check",
        line.options.only_checks,
        "Validate the options, files and addresses, warn of expired certificates and CRLs, then "
        "exit");
    try {
        app.parse(count, words);
    } catch (const CLI::Success& request) {
        return std::unexpected(app.exit(request));
    } catch (const CLI::ParseError& error) {
        const bool has_removed_option =
            std::any_of(words, words + count, [](std::string_view word) {
                return word.substr(0, word.find('=')) == "--close-revoked";
            });
        link::say(has_removed_option
                      ? "--close-revoked has been removed, because a reload always closes the "
                        "connections of revoked certificates; delete it"
                      : std::string(error.what()) + "; see posthaste-gate --help");
        return std::unexpected(kWrongUsage);
    }
    return complete(std::move(line)).transform_error([](const std::string& fault) {
        link::say(fault);
        return kWrongUsage;
    });
}

}  // namespace posthaste::gate
