// SPDX-License-Identifier: BSD-3-Clause
// The rows of the sections with names: ports, routers, routes, agents and policies.
#include <algorithm>

#include "controlplane/config/config_field.h"
#include "controlplane/config/site_keys.h"
#include "routing/capability/capability_name.h"
#include "routing/policy/policy.h"

namespace posthaste::controlplane {

namespace {

// One key fills two fields.
consteval KeyRow shared_addresses_row(KeyRow row) {
    row = field<&PortConfig::shared_address>(row);
    row.read = read_shared_addresses;
    row.write = write_shared_addresses;
    return row;
}

constexpr KeyRow kNamedSectionKeys[] = {
    field<&PortConfig::device>(
        {.name = "device",
         .min = 1,
         .max = 900,
         .rule = TextRule::device,
         .required = true,
         .example = "net_af_packet0,iface=eth1",
         .help = "PCI address, or DPDK vdev with its arguments, or socket for an ordinary UDP "
                 "socket. A bond has members instead, and a further VLAN has parent."}),
    field<&PortConfig::bond>(
        {.name = "bond",
         .words = "none, lacp, active-backup",
         .help =
             "Joins the members to one link. lacp: all members carry frames, and the switch must "
             "speak LACP. active-backup: one member carries frames, and the others wait."}),
    field<&PortConfig::members>({.name = "members",
                                 .max = 8,
                                 .item_max = 900,
                                 .rule = TextRule::device,
                                 .example = "0000:03:00.0, 0000:03:00.1",
                                 .help = "Devices of the bond, instead of device. An item with '=' "
                                         "is an argument of the device before it."}),
    field<&PortConfig::lacp_rate>(
        {.name = "lacp_rate",
         .words = "fast, slow",
         .help = "How often the switch is asked to send LACP frames. fast: each second, and a "
                 "silent member is out after 3 s. slow: every 30 s, and it is out after 90 s."}),
    field<&PortConfig::parent>(
        {.name = "parent",
         .min = 1,
         .max = 32,
         .rule = TextRule::name,
         .example = "edge0",
         .help = "Another port, instead of device. This port is then a further VLAN on the device "
                 "or bond of that port, and shares its queues, workers and MAC address."}),
    field<&PortConfig::role>({.name = "role",
                              .words = "edge, fabric",
                              .help = "edge: the port faces agents, which are not trusted. fabric: "
                                      "the port faces other routers."}),
    field<&PortConfig::addresses>(
        {.name = "addresses",
         .min = 1,
         .max = 16,
         .required = true,
         .reloadable = true,
         .example = "192.0.2.1/24, 2001:db8::1/64",
         .help = "IP addresses of the port with prefix length, separated by commas. A /32 or /128 "
                 "on an edge port is a service address, which other ports and routers may have "
                 "too. A socket port has addresses of this machine without a length, or 0.0.0.0 "
                 "and :: for all; changing them needs a restart. An agent gets all frames from the "
                 "address that it sends to."}),
    field<&PortConfig::udp_port>(
        {.name = "udp_port",
         .min = 0,
         .max = 65'535,
         .help = "UDP port of a socket port. 0: [dataplane] udp_port. An edge port and a fabric "
                 "port on one address need different ones."}),
    field<&PortConfig::gateway>({.name = "gateway",
                                 .rule = TextRule::ipv4,
                                 .reloadable = true,
                                 .example = "192.0.2.254",
                                 .help = "Next hop to IPv4 hosts outside the port's prefixes."}),
    field<&PortConfig::gateway6>({.name = "gateway6",
                                  .rule = TextRule::ipv6,
                                  .reloadable = true,
                                  .example = "2001:db8::fe",
                                  .help = "Next hop to IPv6 hosts outside the port's prefixes."}),
    field<&PortConfig::routes>(
        {.name = "routes",
         .max = 32,
         .item_max = 400,
         .rule = TextRule::ip_route,
         .reloadable = true,
         .example = "198.18.0.0/15 via 192.0.2.253 192.0.2.254",
         .help = "Static IP routes of this port, each with up to 8 gateways. The longest prefix "
                 "decides. Each gateway is a path of its own to another router."}),
    field<&PortConfig::mtu>(
        {.name = "mtu",
         .min = 576,
         .max = 9'000,
         .unit = "bytes",
         .help = "Longest IP packet. A port with IPv6 addresses needs at least 1280."}),
    field<&PortConfig::queues>({.name = "queues",
                                .min = 1,
                                .max = 128,
                                .help = "Receive queues. They are distributed over the workers."}),
    field<&PortConfig::workers>(
        {.name = "workers",
         .max = 128,
         .item_max = 127,
         .example = "0",
         .help = "Workers that poll this port, numbered from 0. Not set: those on the NUMA node of "
                 "its card, or else all."}),
    field<&PortConfig::vlan>({.name = "vlan",
                              .min = 0,
                              .max = 4'094,
                              .help = "802.1Q VLAN ID of all frames on this port. 0: untagged."}),
    field<&PortConfig::mac>(
        {.name = "mac",
         .example = "02:00:00:00:00:01",
         .help = "MAC address of the port. Not set: the address of the device."}),
    field<&PortConfig::promiscuous>(
        {.name = "promiscuous", .help = "Receive frames for any MAC address."}),
    field<&PortConfig::verify_checksum>({.name = "verify_checksum",
                                         .reloadable = true,
                                         .help = "Drop frames with a wrong UDP checksum."}),
    field<&PortConfig::source_check>(
        {.name = "source_check",
         .words = "strict, port, off, tag",
         .reloadable = true,
         .help = "Check of senders against their registration. strict: port, MAC and IP address "
                 "must match. port: only the port must match. off: no check. tag: as strict, and "
                 "each message needs the tag of its sender's session key; for agents that share a "
                 "host or an address."}),
    field<&PortConfig::identity>(
        {.name = "identity",
         .words = "open, token, key",
         .reloadable = true,
         .help = "What a registration must show. open: nothing; an id stays with its first holder "
                 "while that lives. token: the secret of a tenant. key: a signature of the key "
                 "from which its id follows."}),
    field<&PortConfig::require_cookie>(
        {.name = "require_cookie",
         .reloadable = true,
         .help =
             "Refuse clients that return no cookie and have no key, also with identity = open."}),
    field<&PortConfig::keyless_moves>(
        {.name = "keyless_moves",
         .reloadable = true,
         .help = "An agent of this port that has no key moves by registering elsewhere, also while "
                 "its old socket is open. So any host, at any port or router, can take its id. No "
                 "effect on a port that demands keys."}),
    field<&PortConfig::error_rate>({.name = "error_rate",
                                    .min = 0,
                                    .max = 10'000'000,
                                    .reloadable = true,
                                    .help = "Error replies sent per second. 0: none."}),
    field<&PortConfig::regex_patterns>(
        {.name = "regex_patterns",
         .reloadable = true,
         .help = "Agents on this port may register regular expressions as patterns. Otherwise only "
                 "globs are accepted."}),
    field<&PortConfig::link_wait_ms>(
        {.name = "link_wait_ms",
         .min = 0,
         .max = 60'000,
         .unit = "ms",
         .help =
             "Longest wait for a link at start. The port is then used as soon as it has a link."}),
    field<&PortConfig::reconnect>(
        {.name = "reconnect",
         .help = "For memif and virtio-user: restart the port when its peer returns."}),
    shared_addresses_row(
        {.name = "shared_address",
         .max = 2,
         .example = "192.0.2.100",
         .help = "Address that this edge port shares with ports of other routers, by VRRP version "
                 "3. One of the routers serves it at a time."}),
    field<&PortConfig::shared_address_id>(
        {.name = "shared_address_id",
         .min = 0,
         .max = 255,
         .help = "Virtual router id (VRID) of shared_address. It must be the same on all routers "
                 "that share the address, and other VRRP routers of the network must not have it. "
                 "0: the last byte of the address; of the IPv4 one if there are two."}),
    field<&PortConfig::shared_address_priority>(
        {.name = "shared_address_priority",
         .min = 1,
         .max = 255,
         .reloadable = true,
         .help =
             "The router with the highest priority serves shared_address. 255 is for the "
             "router that also has the address in `addresses`; it needs no other value there."}),
    field<&PortConfig::shared_address_interval_ms>(
        {.name = "shared_address_interval_ms",
         .min = 50,
         .max = 40'950,
         .unit = "ms",
         .reloadable = true,
         .help = "Time between advertisements, in steps of 10 ms. Another router takes "
                 "shared_address over after three to four intervals without one."}),
    field<&PortConfig::shared_address_preempt>(
        {.name = "shared_address_preempt",
         .reloadable = true,
         .help = "Take shared_address over from a running router with a lower priority."}),
    field<&PortConfig::shared_address_pseudo_header>(
        {.name = "shared_address_pseudo_header",
         .reloadable = true,
         .help = "The checksum of VRRP advertisements over IPv4 covers a pseudo header, as "
                 "keepalived expects. no: it does not, as in RFC 9568. "
                 "Advertisements of both kinds are accepted."}),
    field<&PortConfig::kernel_interface>(
        {.name = "kernel_interface",
         .min = 1,
         .max = 32,
         .rule = TextRule::name,
         .example = "bgp0",
         .help = "Name of a kernel interface that the router makes, of at most 15 characters. A "
                 "routing daemon such as BIRD speaks BGP and BFD through it with the port's "
                 "neighbours. While the router is ready, the kernel's table 4747 has a route to "
                 "each service address of the port."}),

    field<&PortConfig::path_timeout_ms>(
        {.name = "path_timeout_ms",
         .min = 0,
         .max = 60'000,
         .unit = "ms",
         .reloadable = true,
         .help =
             "For fabric ports: a router that does not answer test frames for this time gets no "
             "more messages, until it answers. 0: no tests."}),

    field<&RouterConfig::address>({.name = "address",
                                   .rule = TextRule::host,
                                   .required = true,
                                   .reloadable = true,
                                   .example = "198.51.100.2",
                                   .help = "IP address of the router on the fabric."}),
    field<&RouterConfig::port>(
        {.name = "port",
         .min = 1,
         .max = 32,
         .rule = TextRule::name,
         .reloadable = true,
         .example = "fabric0",
         .help = "Fabric port that leads to `address`. Not set: the port whose prefix contains "
                 "the address, or all ports with the longest route to it."}),
    field<&RouterConfig::udp_port>(
        {.name = "udp_port",
         .min = 0,
         .max = 65'535,
         .reloadable = true,
         .help = "UDP port of the router. 0: same as [dataplane] udp_port."}),
    field<&RouterConfig::second_address>(
        {.name = "second_address",
         .reloadable = true,
         .example = "203.0.113.2",
         .help = "IP address of the router's second fabric port. Conversations are spread over the "
                 "paths to all addresses that answer."}),
    field<&RouterConfig::more_addresses>(
        {.name = "more_addresses",
         .max = 2,
         .item_max = 45,
         .rule = TextRule::ip_address,
         .reloadable = true,
         .example = "203.0.113.3, 203.0.113.4",
         .help = "IP addresses of the router's third and fourth fabric port."}),

    field<&RouteConfig::router>({.name = "router",
                                 .min = 1,
                                 .max = 32,
                                 .rule = TextRule::name,
                                 .required = true,
                                 .reloadable = true,
                                 .example = "west",
                                 .help = "Name of the router that the agent is attached to."}),
    field<&RouteConfig::capabilities>({.name = "capabilities",
                                       .max = 64,
                                       .item_max = 110,
                                       .rule = TextRule::offer,
                                       .reloadable = true,
                                       .example = "vision/ocr",
                                       .help = "Capabilities of the agent, as in [agent]."}),

    field<&AgentConfig::port>({.name = "port",
                               .min = 1,
                               .max = 32,
                               .rule = TextRule::name,
                               .required = true,
                               .reloadable = true,
                               .example = "edge0",
                               .help = "Name of the edge port that the agent is attached to."}),
    field<&AgentConfig::address>({.name = "address",
                                  .rule = TextRule::host,
                                  .required = true,
                                  .reloadable = true,
                                  .example = "192.0.2.20",
                                  .help = "IP address of the agent."}),
    field<&AgentConfig::udp_port>({.name = "udp_port",
                                   .min = 1,
                                   .max = 65'535,
                                   .reloadable = true,
                                   .help = "UDP port of the agent."}),
    field<&AgentConfig::mac>({.name = "mac",
                              .reloadable = true,
                              .example = "02:00:00:00:00:20",
                              .help = "MAC address of the agent. Not set: resolved by ARP or ND."}),
    field<&AgentConfig::name>(
        {.name = "name",
         .min = 1,
         .max = 255,
         .reloadable = true,
         .example = "planner",
         .help = "Display name of the agent. It has no effect on forwarding."}),
    field<&AgentConfig::capabilities>(
        {.name = "capabilities",
         .max = 64,
         .item_max = 110,
         .rule = TextRule::offer,
         .reloadable = true,
         .example = "vision/ocr, vision/faces@800*20",
         .help =
             "Capabilities of the agent. Without a number the priority is 50 and the weight 100."}),

    field<&PolicyConfig::expression>(
        {.name = "expression",
         .min = 1,
         .max = routing::kExpressionBytesMax,
         .reloadable = true,
         .example = R"(password\s*=\s*\S+)",
         .help = "Regular expression for Hyperscan: Perl syntax without back references, "
                 "lookaround and possessive quantifiers."}),
    field<&PolicyConfig::rules>(
        {.name = "rules",
         .min = 2,
         .max = 900,
         .rule = TextRule::path,
         .reloadable = true,
         .example = "/etc/posthaste/secrets.rules",
         .help = "File of further expressions, one per line. Lines that begin with '#' are "
                 "comments. A reload reads the file again."}),
    field<&PolicyConfig::flags>({.name = "flags",
                                 .words = "caseless, multiline, dotall, utf8",
                                 .reloadable = true,
                                 .example = "caseless",
                                 .help = "Flags of all expressions of this policy. With utf8 each "
                                         "byte that is not UTF-8 counts as U+FFFD."}),
    field<&PolicyConfig::ports>({.name = "ports",
                                 .max = kPortsMax,
                                 .item_max = 32,
                                 .reloadable = true,
                                 .example = "edge0",
                                 .help = "Names of the ports where the policy applies. Not set: "
                                         "all ports except mirror_port."}),
    field<&PolicyConfig::capability>({.name = "capability",
                                      .min = 1,
                                      .max = routing::kCapabilityNameMax,
                                      .rule = TextRule::capability,
                                      .reloadable = true,
                                      .example = "vision/ocr",
                                      .help = "The policy applies only to messages addressed to "
                                              "this capability, or to an agent with its name in "
                                              "the header. Not set: to all messages."}),
    field<&PolicyConfig::direction>(
        {.name = "direction",
         .words = "in, out",
         .reloadable = true,
         .help = "in: messages received on these ports. out: messages sent on these ports."}),
    field<&PolicyConfig::depth>(
        {.name = "depth",
         .min = 1,
         .max = routing::kPolicyDepthMax,
         .unit = "bytes",
         .reloadable = true,
         .help =
             "Bytes that are searched from the start of a message, and from the start of each of "
             "its fragments. 9000: all."}),
    field<&PolicyConfig::message_depth>(
        {.name = "message_depth",
         .min = 1,
         .max = routing::kPolicyMessageDepthMax,
         .unit = "bytes",
         .reloadable = true,
         .help = "The search ends so many bytes after the start of a message, however that is "
                 "divided. 10485760: at its end."}),
    field<&PolicyConfig::action>(
        {.name = "action",
         .words = "count, drop, mirror, redirect",
         .reloadable = true,
         .help = "count: matches are only counted. drop: the message is dropped. mirror: a copy is "
                 "sent on mirror_port. redirect: an agent with the capability in redirect receives "
                 "the message instead."}),
    field<&PolicyConfig::mirror_port>({.name = "mirror_port",
                                       .min = 1,
                                       .max = 32,
                                       .rule = TextRule::name,
                                       .reloadable = true,
                                       .example = "fabric0",
                                       .help = "Port on which copies are sent, unchanged."}),
    field<&PolicyConfig::redirect>({.name = "redirect",
                                    .min = 1,
                                    .max = routing::kCapabilityNameMax,
                                    .rule = TextRule::capability,
                                    .reloadable = true,
                                    .example = "scanner/virus",
                                    .help = "Capability to which messages are redirected."}),
    field<&PolicyConfig::priority>(
        {.name = "priority",
         .min = 0,
         .max = routing::kPolicyPriorityMax,
         .reloadable = true,
         .help = "If several policies match, the one with the highest priority decides. Among "
                 "equals it is the first in the file."}),
    field<&PolicyConfig::enforce>(
        {.name = "enforce",
         .reloadable = true,
         .help = "no: the policy only counts the messages on which it would act."}),

    field<&TenantConfig::secret_file>({.name = "secret_file",
                                       .min = 2,
                                       .max = 900,
                                       .rule = TextRule::path,
                                       .required = true,
                                       .reloadable = true,
                                       .example = "/etc/posthaste/billing.secret",
                                       .help = "File with up to four secrets, one a line, with "
                                               "mode 0600 or 0400. A reload reads it again."}),
    field<&TenantConfig::ids>(
        {.name = "ids",
         .max = 64,
         .item_max = 36,
         .reloadable = true,
         .example = "b111*",
         .help = "UUIDs, or their beginnings with a star. The tenant may use only these, and "
                 "nobody else may, on any port. It may also use key ids, unless the list has one. "
                 "Not set: all ids that no tenant lists."}),
    field<&TenantConfig::capabilities>(
        {.name = "capabilities",
         .max = 64,
         .item_max = routing::kCapabilityNameMax,
         .reloadable = true,
         .example = "billing/*",
         .help = "Capabilities that its agents may offer, or their beginnings with a star. Not "
                 "set: all, and regular expressions too."}),
    field<&TenantConfig::ports>({.name = "ports",
                                 .max = kPortsMax,
                                 .item_max = 32,
                                 .reloadable = true,
                                 .example = "edge0",
                                 .help = "Edge ports on which the secret is good. Not set: all."}),
    field<&TenantConfig::agents_max>({.name = "agents_max",
                                      .min = 0,
                                      .max = 16'000'000,
                                      .reloadable = true,
                                      .help = "Agents of the tenant at this router. 0: no limit."}),
    field<&TenantConfig::accept_from>(
        {.name = "accept_from",
         .max = kTenantsMax + 2,
         .item_max = 32,
         .reloadable = true,
         .example = "billing",
         .help = "Tenants that may send to its agents and capabilities. Its own agents always may, "
                 "so its own name alone admits no others. @tenants stands for all tenants, "
                 "@anonymous for agents without one. Not set: everyone."}),
    field<&TenantConfig::exclusive>(
        {.name = "exclusive",
         .reloadable = true,
         .help = "No other agent may offer what capabilities lists, by name or by pattern."}),
    field<&TenantConfig::enforce>(
        {.name = "enforce",
         .reloadable = true,
         .help =
             "no: what its accept_from, exclusive or rate limits would refuse is only counted."}),
};

static_assert(std::ranges::is_sorted(kNamedSectionKeys, std::less{}, &KeyRow::section));
static_assert(kNamedSectionKeys[0].section == SectionKind::port);

}  // namespace

std::span<const KeyRow> config_keys_of_named_sections() {
    return kNamedSectionKeys;
}

}  // namespace posthaste::controlplane
