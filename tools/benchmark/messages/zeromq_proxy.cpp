// SPDX-License-Identifier: BSD-3-Clause
// zeromq-proxy: ZeroMQ has no server, so zmq_proxy() takes the router's place in the benchmark.
#include <zmq.h>

#include <array>
#include <cstdio>
#include <map>
#include <string>
#include <string_view>

#include "tools/benchmark/messages/zeromq_socket.h"

namespace {

constexpr const char* kUsage = R"(Usage: zeromq-proxy (requests|stream|all) ADDRESS
       zeromq-proxy --version

Prints the endpoint for senders and that for receivers, and forwards until it is killed.
)";

void* listening_socket(int type, const std::string& address) {
    void* const socket = message_load::zeromq_socket(type);
    message_load::set_option(socket, ZMQ_BACKLOG, 1'024);
    message_load::require_zeromq(zmq_bind(socket, ("tcp://" + address + ":*").c_str()) == 0);
    std::array<char, 100> endpoint{};
    std::size_t bytes = endpoint.size();
    zmq_getsockopt(socket, ZMQ_LAST_ENDPOINT, endpoint.data(), &bytes);
    std::puts(endpoint.data());
    std::fflush(stdout);
    return socket;
}

}  // namespace

int main(int count, char** words) {
    const std::map<std::string_view, std::pair<int, int>> patterns{
        {"requests", {ZMQ_ROUTER, ZMQ_DEALER}},
        {"stream", {ZMQ_PULL, ZMQ_PUSH}},
        {"all", {ZMQ_XSUB, ZMQ_XPUB}}};
    if (count == 2 && words[1] == std::string_view("--version")) {
        int major = 0;
        int minor = 0;
        int patch = 0;
        zmq_version(&major, &minor, &patch);
        std::printf("ZeroMQ %d.%d.%d\n", major, minor, patch);
        return 0;
    }
    if (count != 3 || !patterns.contains(words[1])) {
        std::fputs(kUsage, stderr);
        return 2;
    }
    try {
        const auto [for_senders, for_receivers] = patterns.at(words[1]);
        void* const senders = listening_socket(for_senders, words[2]);
        void* const receivers = listening_socket(for_receivers, words[2]);
        message_load::require_zeromq(zmq_proxy(senders, receivers, nullptr) == 0);
    } catch (const std::runtime_error& error) {
        std::fprintf(stderr, "zeromq-proxy: %s\n", error.what());
    }
    return 1;
}
