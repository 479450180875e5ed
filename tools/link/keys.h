// SPDX-License-Identifier: BSD-3-Clause
// Keys: the key with which this process registers, and the key that the lists of others name.
//
// An id belongs to one process at a time, but an MCP client starts a process for each server. So
// the first `connect` to lock the key file takes its id. Each further one makes a new key, and the
// file's key certifies that. So does every `expose`, unless the router refuses the new key.
#pragma once

#include <posthaste.h>

#include <cstdint>
#include <expected>
#include <optional>
#include <string>

#include "controlplane/files/descriptor.h"
#include "tools/link/base/id.h"

namespace posthaste::link {

struct Keys {
    ph_key own{};
    std::optional<ph_key> owner;  // the file's, if that is not `own`
    controlplane::Descriptor lock;

    // When the process registers the id of the file's key.
    enum class Claim : std::uint8_t { always, if_free, never };

    // Without a file the key is new.
    [[nodiscard]] static std::expected<Keys, std::string> open(const std::string& file,
                                                               Claim claim);

    [[nodiscard]] Id listed_as() const { return id_of(ph_key_id(owner.value_or(own).public_key)); }
};

// Creates the file if it is missing, and says so.
[[nodiscard]] std::expected<ph_key, std::string> read_key(const std::string& file);

}  // namespace posthaste::link
