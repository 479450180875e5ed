// SPDX-License-Identifier: BSD-3-Clause
// BackupStream: the answers of one `backup`. Control thread only.
//
// The first answer is {router, uid, gid: of the router's process, files: [{path, bytes}]}. All
// others are {data: hexadecimal}: the bytes of the files in that order, of one file in each answer.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "controlplane/command/streaming_reply.h"
#include "controlplane/store/store_copy.h"

namespace posthaste::controlplane {

struct BackupSources {
    std::string router;
    std::string store_path;
    std::shared_ptr<StoreCopy> store;  // null: there is none
    std::string keyring_path{};
    std::string keyring{};  // its text; empty: there is none
};

class BackupStream final : public StreamingReply {
  public:
    static constexpr std::uint64_t kSilenceMs = 10'000;  // of the disk; then the backup fails

    BackupStream(BackupSources sources, std::function<std::uint64_t()> now_ms);
    ~BackupStream() override;

    [[nodiscard]] std::optional<Answer> next() override;

    // Its time depends on the size of the store.
    [[nodiscard]] bool is_endless() const override { return true; }

  private:
    [[nodiscard]] std::optional<Answer> list_files();
    [[nodiscard]] std::optional<Answer> next_data();

    BackupSources sources_;
    const std::function<std::uint64_t()> now_ms_;
    std::optional<std::uint64_t> left_bytes_;      // nullopt: the files are not listed yet
    std::optional<std::uint64_t> waits_since_ms_;  // for the disk
};

}  // namespace posthaste::controlplane
