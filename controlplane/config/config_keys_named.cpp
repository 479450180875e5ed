// SPDX-License-Identifier: BSD-3-Clause
// The rows of the sections with names: ports, routers, routes, agents and policies.
#include <algorithm>

#include "controlplane/config/access_defaults.h"
#include "controlplane/config/config_field.h"
#include "controlplane/config/site_keys.h"
#include "routing/capability/capability_name.h"
#include "routing/policy/policy.h"

namespace posthaste::controlplane {

namespace {

// Writing `open` would also admit the remote clients of a gate.
std::string write_identity(Source source) {
    const PortConfig& port = *std::get<const PortConfig*>(source);
    return port.own_host_only ? "" : write_value(port.identity);
}

std::string write_accept_from(Source source) {
    const TenantConfig& tenant = *std::get<const TenantConfig*>(source);
    return tenant.accept_from.empty() ? std::string(kAnyoneWord) : write_value(tenant.accept_from);
}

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
         .help = "PCI address of a NIC, DPDK vdev with its arguments, or socket for a kernel UDP "
                 "socket. For a bond, set members instead; for an additional VLAN, set parent."}),
    field<&PortConfig::bond>(
        {.name = "bond",
         .words = "none, lacp, active-backup",
         .help = "Bonding mode. lacp: all members carry traffic, and the switch must run LACP. "
                 "active-backup: one member carries traffic, and the others are on standby."}),
    field<&PortConfig::members>(
        {.name = "members",
         .max = 8,
         .item_max = 900,
         .rule = TextRule::device,
         .example = "0000:03:00.0, 0000:03:00.1",
         .help = "Member devices of the bond, used instead of device. An item containing '=' is an "
                 "argument of the preceding device."}),
    field<&PortConfig::lacp_rate>(
        {.name = "lacp_rate",
         .words = "fast, slow",
         .help = "LACP rate requested from the switch. fast: every second, with a 3 s timeout. "
                 "slow: every 30 s, with a 90 s timeout."}),
    field<&PortConfig::parent>(
        {.name = "parent",
         .min = 1,
         .max = 32,
         .rule = TextRule::name,
         .example = "edge0",
         .help = "Parent port, used instead of device. This port becomes an additional VLAN on the "
                 "parent's device or bond, and shares its queues, workers and MAC address."}),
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
         .help = "Comma-separated IP addresses with prefix length. A /32 or /128 on an edge port "
                 "is an anycast address, which other ports and routers may also use. A socket port "
                 "takes local addresses without a prefix length, or 0.0.0.0 and :: for all; "
                 "changing them requires a restart. An agent receives all frames from the address "
                 "that it sends to."}),
    field<&PortConfig::udp_port>(
        {.name = "udp_port",
         .min = 0,
         .max = 65'535,
         .help = "UDP port of a socket port. 0: [dataplane] udp_port. An edge port and a fabric "
                 "port on the same address need different UDP ports."}),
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
         .help = "Static IP routes of this port, each with up to 8 gateways. The longest matching "
                 "prefix wins. Each gateway is a separate path to another router."}),
    field<&PortConfig::mtu>(
        {.name = "mtu",
         .min = 576,
         .max = 9'000,
         .unit = "bytes",
         .help = "Maximum IP packet size. A port with IPv6 addresses needs at least 1280.",
         .socket_default =
             "9000, if all are on loopback, none sets this key, and there is enough memory"}),
    field_or_auto<&PortConfig::queues, &PortConfig::auto_queues, true>(
        {.name = "queues",
         .min = 1,
         .max = 128,
         .help = "Number of receive queues, distributed across the workers. auto: one for each "
                 "worker of the port, up to the device's limit. Defaults to auto with three or "
                 "more cores that are not shared, unless [dataplane] workers is a number."}),
    field<&PortConfig::workers>(
        {.name = "workers",
         .max = 128,
         .item_max = 127,
         .example = "0",
         .help = "Workers that poll this port, numbered from 0. Not set: the workers on the NIC's "
                 "NUMA node, or all workers if there are none."}),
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
    field<&PortConfig::link_speed>(
        {.name = "link_speed",
         .words = "auto, 1g, 2.5g, 5g, 10g, 25g, 40g, 50g, 100g, 200g, 400g",
         .help = "Link speed of the NIC, or of each bond member, in Gbit/s. auto: negotiated."}),
    field<&PortConfig::fec>(
        {.name = "fec",
         .words = "default, auto, off, baser, rs",
         .help = "Forward error correction of the NIC, or of each bond member. It must match the "
                 "switch port. default: the driver's setting. auto: chosen by the NIC. baser: "
                 "BASE-R (Fire code). rs: Reed-Solomon."}),
    field<&PortConfig::verify_checksum>({.name = "verify_checksum",
                                         .reloadable = true,
                                         .help = "Drop frames with an invalid UDP checksum."}),
    field<&PortConfig::source_check>(
        {.name = "source_check",
         .words = "strict, port, off, tag",
         .reloadable = true,
         .compared = Compared::yes,
         .weakest_first = "off, port, strict, tag",
         .example = "tag",
         .help = "Source validation (anti-spoofing) against the sender's registration. strict: "
                 "port, MAC and IP address must match. port: only the port must match. off: no "
                 "check. tag: like strict, and each message must be authenticated with the "
                 "sender's session key, so that no other process on its host can impersonate it.",
         .access_default = "tag, or strict if the port is open"}),
    written_by(
        write_identity,
        field<&PortConfig::identity>(
            {.name = "identity",
             .words = "open, token, key",
             .reloadable = true,
             .compared = Compared::yes,
             .weakest_first = "open, key, token",
             .example = "token",
             .help =
                 "Authentication required to register. open: none; an id belongs to its first "
                 "holder while that agent is alive. token: a tenant's secret. key: a signature by "
                 "the key from which the agent's id is derived, which anyone can create.",
             .access_default = "token if there are tenants. Otherwise a socket port on loopback is "
                               "open to its own host, and any other edge port must set identity"})),
    field<&PortConfig::require_cookie>({.name = "require_cookie",
                                        .reloadable = true,
                                        .compared = Compared::yes,
                                        .weakest_first = "no, yes",
                                        .help = "Reject clients that neither return a cookie nor "
                                                "have a key, even with identity = open."}),
    field<&PortConfig::keyless_moves>(
        {.name = "keyless_moves",
         .reloadable = true,
         .compared = Compared::yes,
         .weakest_first = "yes, no",
         .help = "Allow an agent without a key to move from this port by registering elsewhere, "
                 "even while its old socket is open. Any host, on any port or router, can then "
                 "take over its id. No effect on a port that requires keys."}),
    field<&PortConfig::error_rate>(
        {.name = "error_rate",
         .min = 0,
         .max = 10'000'000,
         .reloadable = true,
         .help = "Maximum number of error replies per second: half for messages, half for "
                 "registrations and queries. 0: none are sent."}),
    field<&PortConfig::regex_patterns>(
        {.name = "regex_patterns",
         .reloadable = true,
         .compared = Compared::yes,
         .weakest_first = "yes, no",
         .help = "Agents on this port may register regular expressions as patterns. Otherwise only "
                 "globs are accepted."}),
    field<&PortConfig::link_wait_ms>(
        {.name = "link_wait_ms",
         .min = 0,
         .max = 60'000,
         .unit = "ms",
         .help = "Maximum time to wait for link-up at startup. If the link comes up later, the "
                 "port is used from then on."}),
    field<&PortConfig::reconnect>(
        {.name = "reconnect",
         .help = "For memif and virtio-user: restart the port when its peer returns."}),
    field<&PortConfig::reset_on_stall>(
        {.name = "reset_on_stall",
         .reloadable = true,
         .help = "Restart, then reset, a NIC or bond member whose transmit queue hangs."}),
    shared_addresses_row(
        {.name = "shared_address",
         .max = 2,
         .example = "192.0.2.100",
         .help = "Virtual IP (VRRP version 3) that this edge port shares with other routers for "
                 "high availability. One router serves it at a time."}),
    field<&PortConfig::shared_address_id>(
        {.name = "shared_address_id",
         .min = 0,
         .max = 255,
         .help = "Virtual router id (VRID) of shared_address. It must match on all routers that "
                 "share the virtual IP, and differ from other VRRP groups on the network. 0: the "
                 "last byte of the address (the IPv4 address if there are two)."}),
    field<&PortConfig::shared_address_priority>(
        {.name = "shared_address_priority",
         .min = 1,
         .max = 255,
         .reloadable = true,
         .help = "VRRP priority. The router with the highest priority serves shared_address. 255 "
                 "is reserved for the address owner, which also lists the virtual IP in addresses "
                 "and need not set this key."}),
    field<&PortConfig::shared_address_interval_ms>(
        {.name = "shared_address_interval_ms",
         .min = 50,
         .max = 40'950,
         .unit = "ms",
         .reloadable = true,
         .help = "VRRP advertisement interval, in steps of 10 ms. The virtual IP fails over after "
                 "three to four intervals without an advertisement."}),
    field<&PortConfig::shared_address_preempt>(
        {.name = "shared_address_preempt",
         .reloadable = true,
         .help = "VRRP preemption: take over the virtual IP from a running router with a lower "
                 "priority."}),
    field<&PortConfig::shared_address_pseudo_header>(
        {.name = "shared_address_pseudo_header",
         .reloadable = true,
         .help =
             "Include a pseudo header in the checksum of IPv4 VRRP advertisements, as keepalived "
             "expects. no: omit it, as in RFC 9568. Both forms are accepted on receipt."}),
    field<&PortConfig::kernel_interface>(
        {.name = "kernel_interface",
         .min = 1,
         .max = 32,
         .rule = TextRule::name,
         .example = "bgp0",
         .help = "Name of a kernel interface to create (at most 15 characters). A routing daemon "
                 "such as BIRD uses it for BGP and BFD sessions with the port's neighbours. While "
                 "the router is ready, kernel routing table 4747 has a route to each anycast "
                 "address of the port."}),

    field<&PortConfig::path_timeout_ms>(
        {.name = "path_timeout_ms",
         .min = 0,
         .max = 60'000,
         .unit = "ms",
         .reloadable = true,
         .help = "Path probe timeout on fabric ports. No messages are sent to a router that has "
                 "not answered probes for this long, until it responds again. 0: no probes."}),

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
         .help = "Fabric port used to reach address. Not set: the port whose subnet contains the "
                 "address, or all ports with the longest matching route."}),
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
         .help = "IP address of the router's second fabric port. Conversations are load-balanced "
                 "across the paths to all responding addresses."}),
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
    field<&AgentConfig::capabilities>({.name = "capabilities",
                                       .max = 64,
                                       .item_max = 110,
                                       .rule = TextRule::offer,
                                       .reloadable = true,
                                       .example = "vision/ocr, vision/faces@800*20",
                                       .help = "Capabilities of the agent. The default priority is "
                                               "50 and the default weight is 100."}),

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
         .help = "File of additional expressions, one per line. Lines that begin with '#' are "
                 "comments. The file is re-read on reload."}),
    field<&PolicyConfig::flags>({.name = "flags",
                                 .words = "caseless, multiline, dotall, utf8",
                                 .reloadable = true,
                                 .example = "caseless",
                                 .help = "Flags for all expressions of this policy. With utf8, "
                                         "each invalid byte is treated as U+FFFD."}),
    field<&PolicyConfig::ports>({.name = "ports",
                                 .max = kPortsMax,
                                 .item_max = 32,
                                 .reloadable = true,
                                 .example = "edge0",
                                 .help = "Names of the ports where the policy applies. Not set: "
                                         "all ports except mirror_port."}),
    field<&PolicyConfig::capability>(
        {.name = "capability",
         .min = 1,
         .max = routing::kCapabilityNameMax,
         .rule = TextRule::capability,
         .reloadable = true,
         .example = "vision/ocr",
         .help = "Apply the policy only to messages addressed to this capability, or to an agent "
                 "with this capability in the header. Not set: all messages."}),
    field<&PolicyConfig::direction>(
        {.name = "direction",
         .words = "in, out",
         .reloadable = true,
         .help = "in: messages received on these ports. out: messages sent on these ports."}),
    field<&PolicyConfig::depth>({.name = "depth",
                                 .min = 1,
                                 .max = routing::kPolicyDepthMax,
                                 .unit = "bytes",
                                 .reloadable = true,
                                 .help = "Number of bytes scanned from the start of a message and "
                                         "of each of its fragments. 9000: all."}),
    field<&PolicyConfig::message_depth>(
        {.name = "message_depth",
         .min = 1,
         .max = routing::kPolicyMessageDepthMax,
         .unit = "bytes",
         .reloadable = true,
         .help = "Maximum scan depth from the start of a message, regardless of fragmentation. "
                 "10485760: the entire message."}),
    field<&PolicyConfig::action>(
        {.name = "action",
         .words = "count, drop, mirror, redirect",
         .required = true,
         .reloadable = true,
         .example = "drop",
         .help = "count: matches are only counted. drop: the message is dropped. mirror: a copy is "
                 "sent on mirror_port. redirect: an agent with the capability in redirect receives "
                 "the message instead."}),
    field<&PolicyConfig::mirror_port>({.name = "mirror_port",
                                       .min = 1,
                                       .max = 32,
                                       .rule = TextRule::name,
                                       .reloadable = true,
                                       .compared = Compared::no,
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
         .help = "If several policies match, the highest priority wins. "
                 "Ties go to the first policy in the file, but a mirror comes last."}),
    field<&PolicyConfig::enforce>(
        {.name = "enforce",
         .reloadable = true,
         .help = "Enforce this policy. no: only count the messages that it would act on."}),

    field<&TenantConfig::secret_file>(
        {.name = "secret_file",
         .min = 2,
         .max = 900,
         .rule = TextRule::path,
         .required = true,
         .reloadable = true,
         .compared = Compared::no,  // the secrets have a digest of their own

         .example = kDefaultSecretFile,
         .help = "File with up to four secrets (for secret rotation), one per line, with mode 0600 "
                 "or 0400. The file is re-read on reload. For the tenant named default, a router "
                 "outside a cluster creates a missing file when it starts."}),
    field<&TenantConfig::ids>(
        {.name = "ids",
         .max = 64,
         .item_max = 36,
         .reloadable = true,
         .example = "b111*",
         .help = "UUIDs, or UUID prefixes ending in '*', reserved for this tenant on all ports. "
                 "The tenant may use only these ids, plus any key id if the list contains no key "
                 "id. Not set: all ids that no tenant lists."}),
    field<&TenantConfig::capabilities>(
        {.name = "capabilities",
         .max = 64,
         .item_max = routing::kCapabilityNameMax,
         .reloadable = true,
         .example = "billing/*",
         .help = "Capabilities that the tenant's agents may offer: names, or prefixes ending in "
                 "'*' or '**', which both match at any depth. Not set: all, including regular "
                 "expressions."}),
    field<&TenantConfig::ports>(
        {.name = "ports",
         .max = kPortsMax,
         .item_max = 32,
         .reloadable = true,
         .example = "edge0",
         .help = "Edge ports on which the tenant's secret is valid. Not set: all."}),
    field<&TenantConfig::agents_max>(
        {.name = "agents_max",
         .min = 0,
         .max = 16'000'000,
         .reloadable = true,
         .help = "Quota for the tenant's agents on this router. 0: no limit."}),
    field<&TenantConfig::priority_max>(
        {.name = "priority_max",
         .words = "low, normal, high, critical",
         .reloadable = true,
         .help = "Highest message priority for the tenant's agents. A message above it is shed and "
                 "forwarded with this priority. critical: no cap."}),
    written_by(
        write_accept_from,
        field<&TenantConfig::accept_from>(
            {.name = "accept_from",
             .max = kTenantsMax + 2,
             .item_max = 32,
             .reloadable = true,
             .example = "@tenants",
             .help =
                 "Tenants that may send to this tenant's agents and capabilities, in addition to "
                 "the tenant itself. @tenants matches all tenants of this file, @anonymous matches "
                 "agents without a tenant, and @anyone turns the check off.",
             .access_default = "only the tenant itself"})),
    field<&TenantConfig::exclusive>({.name = "exclusive",
                                     .reloadable = true,
                                     .example = "no",
                                     .help = "Reserve the listed capabilities for this tenant. No "
                                             "other agent may offer them, by name or by pattern.",
                                     .access_default = "yes if capabilities is set"}),
    field<&TenantConfig::enforce>(
        {.name = "enforce",
         .reloadable = true,
         .help = "Enforce the tenant's accept_from, exclusive and rate "
                 "limits. no: only count violations, and ignore priority_max."}),
};

static_assert(std::ranges::is_sorted(kNamedSectionKeys, std::less{}, &KeyRow::section));
static_assert(kNamedSectionKeys[0].section == SectionKind::port);

}  // namespace

std::span<const KeyRow> config_keys_of_named_sections() {
    return kNamedSectionKeys;
}

}  // namespace posthaste::controlplane
