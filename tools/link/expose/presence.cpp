// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/expose/presence.h"

#include <gnutls/crypto.h>

#include <array>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <string>

#include "tools/daemon/address.h"

namespace posthaste::link {

namespace {

SocketAddress presence_address(const Id& process) {
    return SocketAddress::from_path('\0' + ("posthaste-link/" + process.to_text())).value();
}

controlplane::Descriptor presence_socket() {
    return controlplane::Descriptor(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
}

}  // namespace

Presence::Presence(const Id& process) : socket_(presence_socket()) {
    std::error_code error;
    std::string facts = std::filesystem::read_symlink("/proc/self/ns/net", error);
    for (const char* const path : {"/etc/machine-id", "/proc/sys/kernel/hostname"}) {
        std::string line;
        std::getline(std::ifstream(path), line);
        facts += line;
    }
    const SocketAddress address = presence_address(process);
    std::array<ph_id, 2> digest{};
    if (!error && ::bind(socket_.get(), &address.any, address.size()) == 0 &&
        gnutls_hash_fast(GNUTLS_DIG_SHA256, facts.data(), facts.size(), digest.data()) == 0) {
        host_ = id_of(digest[0]);
    }
}

bool Presence::knows_ended(const Id& process, const Id& its_host) const {
    const SocketAddress address = presence_address(process);
    return host_ != Id{} && its_host == host_ &&
           ::connect(presence_socket().get(), &address.any, address.size()) != 0 &&
           errno == ECONNREFUSED;
}

}  // namespace posthaste::link
