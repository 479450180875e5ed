// SPDX-License-Identifier: BSD-3-Clause
#include "routing/identity/path_proofs.h"

#include <gtest/gtest.h>

namespace posthaste::routing {

TEST(path_proofs, holds_only_for_its_cluster_key_router_and_test) {
    const std::string key = "0123456789abcdef";
    const std::string other(16, 'x');
    const PathProofs proofs("site", "blue", {key}, 1);
    const PathProofs::Subject test{Type::path_test, 7, 8, 9};
    TagHash hash;
    const PathProof proof = proofs.make(test, hash);
    // From `openssl mac`, by the formula of wire-format.md.
    EXPECT_EQ(proof, (PathProof{17, 8, 0x39, 0x80, 0x6b, 0x0, 0x97, 0xab, 0xd8, 0x93}));
    EXPECT_EQ(PathProofs("site", "blue", {other, key}, 7).verify(proof, test, hash), 1U);
    for (const PathProofs& stranger : {PathProofs("site", "blue", {other}, 7),
                                       PathProofs("site", "blue", {}, 7),
                                       PathProofs("site", "", {key}, 7),
                                       PathProofs("other", "blue", {key}, 7)}) {
        EXPECT_FALSE(stranger.verify(proof, test, hash));
    }
    EXPECT_FALSE(proofs.verify(proof, {Type::path_reply, 7, 8, 9}, hash));
    EXPECT_FALSE(proofs.verify(proof, {Type::path_test, 6, 8, 9}, hash));
    EXPECT_FALSE(proofs.verify(proof, {Type::path_test, 7, 8, 10}, hash));
    EXPECT_FALSE(proofs.verify(std::span(proof).first(9), test, hash));
}

}  // namespace posthaste::routing
