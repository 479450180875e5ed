// SPDX-License-Identifier: BSD-3-Clause
#include "routing/identity/path_proofs.h"

#include <algorithm>
#include <cstring>

#include "routing/identity/crypto.h"

namespace posthaste::routing {

PathProofs::PathProofs(const std::string& cluster,
                       const std::string& label,
                       std::vector<std::string> keyring,
                       std::uint64_t own_id)
    : own_id_(own_id) {
    if (keyring.empty()) {
        keyring.emplace_back(16, '\0');
    }
    const std::string text = "path/" + cluster + "/" + label;
    for (const std::string& key : keyring) {
        const Bytes32 digest = Hmac(view_of_text(key)).of({view_of_text(text)});
        std::copy_n(digest.begin(), 16, keys_.emplace_back().begin());
    }
}

bool PathProofs::has_proof(std::span<const std::uint8_t> payload) noexcept {
    return payload.size() >= sizeof(PathProof) &&
           payload[0] == static_cast<std::uint8_t>(Tlv::path_proof);
}

PathProof PathProofs::make(const Subject& subject, TagHash& hash, std::size_t key) const noexcept {
    const std::array<Be64, 4> words = {
        static_cast<std::uint64_t>(subject.type), subject.router, subject.session, subject.number};
    hash.begin(keys_[key]);
    hash.add({reinterpret_cast<const std::uint8_t*>(words.data()), sizeof words});
    const std::uint64_t tag = hash.end();
    PathProof proof = {static_cast<std::uint8_t>(Tlv::path_proof), sizeof tag};
    std::memcpy(&proof[2], &tag, sizeof tag);
    return proof;
}

std::optional<std::size_t> PathProofs::verify(std::span<const std::uint8_t> payload,
                                              const Subject& subject,
                                              TagHash& hash) const noexcept {
    for (std::size_t key = 0; has_proof(payload) && key < keys_.size(); ++key) {
        if (std::memcmp(&make(subject, hash, key)[2], &payload[2], sizeof(std::uint64_t)) == 0) {
            return key;
        }
    }
    return std::nullopt;
}

}  // namespace posthaste::routing
