# SPDX-License-Identifier: BSD-3-Clause
"""Traffic shapes and networks. A shape starts its agents in a cell, and returns its traffic."""
from .cells import Network


def fan_out(providers, size, each=1, to_pool=False):
    def shape(cell):
        (caller,), ends = cell.agents(1, inside=True), cell.agents(providers, "job")
        return lambda: [cell.request(caller, "job" if to_pool else end.id, size)
                        for end in ends * each]
    return shape


def incast(providers, size):
    def shape(cell):
        (caller,), ends = cell.agents(1, inside=True), cell.agents(providers, "job")
        return lambda: [cell.request(caller, end.id, reply=size) for end in ends]
    return shape


def replies(callers, size):
    def shape(cell):
        cell.agents(1, "job", inside=True)
        ends = cell.agents(callers)
        return lambda: [cell.request(each, "job", reply=size) for each in ends]
    return shape


def shared_uplink(callers, size):
    def shape(cell):
        ends = cell.agents(callers, inside=True)
        cell.agents(4, "job")
        return lambda: [cell.request(each, "job", size) for each in ends]
    return shape


def pubsub(publishers, topics, subscribers, each, at_publisher):
    def shape(cell):
        senders = cell.agents(publishers, inside=at_publisher)
        cell.agents(subscribers, "t/*", inside=not at_publisher)
        crossings = 1 if at_publisher else subscribers
        return lambda: [cell.publish(sender, topics, each, subscribers, crossings)
                        for sender in senders]
    return shape


def slow_subscriber(cell):
    (sender,), cell.fast_peers = cell.agents(1), cell.agents(2, "t/*")
    cell.agents(1, "t/*", inside=True)
    return lambda: cell.publish(sender, 1, 2_000, 3)


def slow_peers(cell):
    """Ten providers are behind the bottleneck, and a subscriber of the same sender is not."""
    (sender,), ends = cell.agents(1), cell.agents(10, "job", inside=True)
    cell.fast_peers = cell.agents(1, "t/*")
    return lambda: ([cell.request(sender, end.id, 300_000) for end in ends],
                    cell.publish(sender, 1, 2_000, 1, crossings=0, after=0.2))


def two_links(cell):
    """As slow_peers, but the subscriber's own link of 1 Gbit/s overflows too."""
    traffic = slow_peers(cell)
    cell.fast_peers[0].down.bits_per_second, cell.fast_peers[0].down.queue = 1e9, 0.001
    return traffic


def mixed(providers, size, topics, each):
    def shape(cell):
        (sender,), ends = cell.agents(1, inside=True), cell.agents(providers, "job")
        cell.agents(2, "t/*")
        return lambda: ([cell.request(sender, end.id, size) for end in ends],
                        cell.publish(sender, topics, each, 2))
    return shape


SHAPES = {
    "one-peer": fan_out(1, 100_000, each=30), "fan-out": fan_out(100, 20_000),
    "incast": incast(100, 50_000), "replies": replies(200, 20_000),
    "shared-uplink": shared_uplink(50, 100_000),
    "one-topic": pubsub(1, 1, 2, 2_000, at_publisher=True),
    "topics": pubsub(1, 100, 2, 20, at_publisher=True),
    "publishers": pubsub(100, 1, 1, 20, at_publisher=False),
    "subscribers": pubsub(1, 1, 100, 30, at_publisher=False),
    "slow-subscriber": slow_subscriber, "slow-peers": slow_peers,
    "mixed": mixed(20, 75_000, 10, 150)}

NETWORKS = {
    "10M-shallow": Network(10, 20, 20), "10M-deep": Network(10, 20, 200),
    "policer": Network(20, 20, 0, policer_bytes=64_000),
    "100M-near": Network(100, 2, 2), "100M-far": Network(100, 100, 20),
    "1%-loss": Network(100, 20, 20, loss=0.01), "reordering": Network(100, 20, 20, reorder_ms=3),
    "1G": Network(1_000, 0.2, 2), "sockets": Network(1_000, 0.2, 20, read_ms=4)}
