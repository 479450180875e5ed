// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/listen/listen_config.h"

#include <sys/stat.h>
#include <xxhash.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <format>
#include <vector>

#include "controlplane/cluster/address_check.h"
#include "controlplane/cluster/cluster_text.h"
#include "controlplane/cluster/kernel_address.h"
#include "controlplane/config/access_defaults.h"
#include "controlplane/config/endpoint_text.h"
#include "controlplane/config/listen_addresses.h"
#include "controlplane/config/loopback_mtu.h"
#include "controlplane/config/socket_defaults.h"
#include "controlplane/files/user_folder.h"
#include "controlplane/memory/machine_memory.h"
#include "controlplane/process/instance.h"

namespace posthaste::controlplane {

namespace {

constexpr int kExitNoStart = 1;
constexpr unsigned kFreePortTries = 8;  // a free port of one address may be taken at another

using ListenPorts = std::vector<ListenPort>;

// The first port has the UDP port of [dataplane]. Each section ends with `more_keys`.
std::string port_sections(const ListenPorts& ports, std::string_view more_keys = {}) {
    std::string text;
    for (std::size_t i = 0; i < ports.size(); ++i) {
        text += "[port local" + (i == 0 ? "" : std::to_string(i + 1)) +
                "]\ndevice = socket\nrole = edge\naddresses = ";
        for (const routing::IpAddress& address : ports[i].addresses) {
            text += address.to_text() + (address == ports[i].addresses.back() ? "\n" : ", ");
        }
        text += i == 0 ? "" : "udp_port = " + std::to_string(ports[i].port) + '\n';
        text += more_keys;
    }
    return text;
}

// Routers that can run side by side have different names, also in network namespaces that share
// their files. The same command gives the same name again, for a restart and for --replace.
std::string listen_name(const ListenPorts& ports) {
    struct stat network {};

    static_cast<void>(stat("/proc/self/ns/net", &network));
    const std::string sections = port_sections(ports);
    return "listen-" + std::to_string(ports.front().port) + '-' +
           hex_text(XXH64(sections.data(), sections.size(), network.st_ino)).substr(0, 6);
}

// As far from the UDP port as the defaults are, so that each router has its own status page.
unsigned http_port_beside(std::uint16_t udp_port) {
    const unsigned distance = HttpConfig::kPort - DataplaneConfig{}.udp_port;
    return udp_port + distance <= UINT16_MAX ? udp_port + distance : udp_port - distance;
}

// An ini value cannot hold every path, so listen_config() replaces secret_file after parsing.
std::string listen_ini(const ListenPorts& ports,
                       const ListenAdmission& admission,
                       const std::string& run_dir) {
    const std::uint16_t first = ports.front().port;
    return "[system]\nname = " + listen_name(ports) + "\nrun_dir = \"" + run_dir +
           "\"\n[dataplane]\nudp_port = " + std::to_string(first) +
           "\n[http]\nlisten = 127.0.0.1:" + std::to_string(http_port_beside(first)) + '\n' +
           port_sections(ports, admission.allow_anyone ? "identity = open\n" : "") +
           (admission.secret_file.empty()
                ? ""
                : std::format(
                      "[tenant {}]\nsecret_file = {}\n", kDefaultTenant, kDefaultSecretFile));
}

std::expected<void, std::string> check_admission(const ListenPorts& ports,
                                                 const ListenAdmission& admission) {
    if (admission.allow_anyone || !admission.secret_file.empty()) {
        return {};
    }
    for (const ListenPort& listen : ports) {
        for (const routing::IpAddress& address : listen.addresses) {
            if (!address.is_loopback()) {
                return std::unexpected(
                    "--listen " + text_of(address, listen.port) +
                    ": other hosts can reach this address, so say who may register: add "
                    "--secret-file FILE to require a secret (the router creates a missing FILE), "
                    "or --allow-anyone to admit anyone");
            }
        }
    }
    return {};
}

std::string bind_advice(int error) {
    switch (error) {
        case EADDRINUSE:
            return "another process uses this UDP port; stop it, choose another port, or use port "
                   "0 for a free one";
        case EADDRNOTAVAIL:
            return "no interface of this machine has the address; use 127.0.0.1, or one of `ip "
                   "address`";
        case EACCES:
            return "only root may use a port this low; use 1024 or above, such as 4747";
        case EAFNOSUPPORT:
            return "this machine has no IPv6; use 127.0.0.1";
        default:
            return std::strerror(error);
    }
}

// Binds each address for a moment. Returns the port, which the kernel chooses if it is 0.
std::expected<std::uint16_t, std::string> try_binding(const ListenPort& listen) {
    std::uint16_t port = listen.port;
    for (const routing::IpAddress& ip : listen.addresses) {
        const KernelAddress address = kernel_address(socket_address(ip, port));
        const Descriptor probe(::socket(address.storage.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0));
        const int on = 1;
        if (!probe.is_open() ||
            (ip.family == routing::Family::ipv6 &&
             setsockopt(probe.get(), IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on) != 0) ||
            ::bind(probe.get(), address.get(), address.length) != 0) {
            const std::string advice = bind_advice(errno);
            return std::unexpected("--listen " + text_of(ip, listen.port) + ": " + advice);
        }
        port = bound_port(probe);
    }
    return port;
}

// Returns the ports with a free one in place of 0.
std::expected<ListenPorts, std::string> usable_ports(ListenPorts ports,
                                                     const std::string& run_dir,
                                                     ListenPurpose purpose) {
    if (const std::string name = listen_name(ports);
        purpose != ListenPurpose::elsewhere && Instance::is_claimed(run_dir, name)) {
        if (purpose == ListenPurpose::replace) {
            return ports;
        }
        return std::unexpected("--listen " + text_of(ports[0].addresses[0], ports[0].port) +
                               ": a router of yours uses this UDP port, pid " +
                               Instance::holder(run_dir, name) +
                               "; use that one, stop it, or choose another port");
    }
    for (ListenPort& listen : ports) {
        if (purpose == ListenPurpose::elsewhere) {
            listen.port = listen.port == 0 ? UINT16_MAX : listen.port;
            continue;
        }
        auto port = try_binding(listen);
        for (unsigned tries = 1; !port && listen.port == 0 && tries < kFreePortTries; ++tries) {
            port = try_binding(listen);
        }
        if (!port) {
            return std::unexpected(port.error());
        }
        listen.port = *port;
    }
    return ports;
}

}  // namespace

std::expected<Config, ConfigError> listen_config(std::span<const std::string> words,
                                                 const ListenAdmission& admission,
                                                 ListenPurpose purpose) {
    const auto refusal = [](int exit_code, const std::string& why) {
        return std::unexpected(ConfigError{exit_code, "posthaste: " + why + '\n'});
    };
    const bool starts = purpose == ListenPurpose::start || purpose == ListenPurpose::replace;
    const int machine_code = starts ? kExitNoStart : kExitMeaning;
    const auto listen = parse_listen(words, machine_has_ipv6());
    if (!listen) {
        return refusal(kExitMeaning, listen.error());
    }
    if (const auto admits = check_admission(*listen, admission); !admits) {
        return refusal(kExitMeaning, admits.error());
    }
    const auto run_dir =
        purpose == ListenPurpose::elsewhere ? user_folders().front() : choose_user_folder();
    if (!run_dir) {
        return refusal(machine_code, run_dir.error());
    }
    const auto ports = usable_ports(*listen, *run_dir, purpose);
    if (!ports) {
        return refusal(machine_code, ports.error());
    }
    auto config = parse_config(
        listen_ini(*ports, admission, *run_dir), std::string(kListenPath), has_ample_memory);
    if (config && !admission.secret_file.empty()) {
        std::error_code error;
        config->tenants.front().secret_file =
            std::filesystem::absolute(admission.secret_file, error);
        if (error) {
            return refusal(machine_code,
                           "--secret-file " + admission.secret_file +
                               ": cannot find the current directory: " + error.message());
        }
    }
    return config;
}

}  // namespace posthaste::controlplane
