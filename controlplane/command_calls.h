// SPDX-License-Identifier: BSD-3-Clause
// Turns the arguments of commands into calls, where that takes more than a line. Only
// controlplane/command_table.cpp includes this file.
#pragma once

#include "controlplane/admin/event_stream.h"
#include "controlplane/cluster/cluster_commands.h"
#include "controlplane/cluster/cluster_text.h"
#include "controlplane/command/command_tree.h"
#include "controlplane/config/endpoint_text.h"
#include "controlplane/operations.h"

namespace posthaste::controlplane {

inline Page page_of(const Arguments& arguments) {
    return {.limit = arguments.number("limit", kPageDefault),
            .after = arguments.text("after"),
            .port = arguments.text("port"),
            .router = arguments.text("router")};
}

inline Reply begin_agent_add(Operations& operations, const Arguments& arguments) {
    const EndpointText endpoint =
        host_endpoint_from_text(arguments.text("address")).value_or(EndpointText{});
    return operations.add_agent({
        .agent = arguments.agent("agent"),
        .port = arguments.text("port"),
        .address = endpoint.address,
        .udp_port = endpoint.port,
        .mac = routing::Mac::from_text(arguments.text("mac")),
        .name = arguments.text("name"),
        .capabilities = arguments.texts("capability"),
    });
}

inline Reply begin_agent_remove(Operations& operations, const Arguments& arguments) {
    if (arguments.has("agent") == arguments.has("port")) {
        return {refuse(code::usage, "'agent remove' needs AGENT or --port PORT, and not both")};
    }
    return arguments.has("agent") ? operations.remove_agent(arguments.agent("agent"))
                                  : operations.remove_agents(arguments.text("port"));
}

inline OperationError no_cluster() {
    return {std::string(code::refused), "this router is not in a cluster ([cluster] address)", {}};
}

template <typename Use>
Outcome of_cluster(Operations& operations, const Use& use) {
    ClusterCommands* const cluster = operations.cluster();
    return cluster == nullptr ? tl::unexpected(no_cluster()) : use(*cluster);
}

inline Reply change_keys(Operations& operations,
                         gossip::membership::KeyAction action,
                         const Arguments& arguments) {
    ClusterCommands* const cluster = operations.cluster();
    return cluster == nullptr ? Reply{tl::unexpected(no_cluster()), nullptr}
                              : cluster->keys(action, arguments.text("key"));
}

inline Reply run_check(Operations& operations, const Arguments& arguments) {
    ClusterCommands* const cluster = operations.cluster();
    return cluster == nullptr ? Reply{tl::unexpected(no_cluster()), nullptr}
                              : cluster->check(arguments.number("expect", 0));
}

inline Outcome run_join(Operations& operations, const Arguments& arguments) {
    const EndpointText seed =
        host_endpoint_from_text(arguments.text("seed")).value_or(EndpointText{});
    return of_cluster(operations, [&seed](ClusterCommands& cluster) {
        return cluster.join({socket_address(seed.address, seed.port.value_or(cluster.port()))});
    });
}

inline Reply run_events(Operations& operations, const Arguments& arguments) {
    return {Json(),
            std::make_unique<EventStream>(operations.events(),
                                          topic_from_text(arguments.text("topic")),
                                          arguments.number("count", 0))};
}

inline Names names_of(const Operations& operations) {
    return [&operations](ValueKind kind) { return operations.names(kind); };
}

}  // namespace posthaste::controlplane
