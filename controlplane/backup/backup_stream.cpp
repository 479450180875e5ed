// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/backup/backup_stream.h"

#include <unistd.h>

#include <utility>

#include "controlplane/config/endpoint_text.h"
#include "routing/identity/crypto.h"

namespace posthaste::controlplane {

BackupStream::BackupStream(BackupSources sources, std::function<std::uint64_t()> now_ms)
    : sources_(std::move(sources)), now_ms_(std::move(now_ms)) {}

BackupStream::~BackupStream() {
    if (sources_.store != nullptr) {
        sources_.store->end();
    }
}

std::optional<StreamingReply::Answer> BackupStream::next() {
    if (auto answer = left_bytes_ ? next_data() : list_files()) {
        waits_since_ms_.reset();
        return answer;
    }
    if (std::string error = sources_.store->error(); !error.empty()) {
        return Answer{refuse(code::failed, std::move(error))};
    }
    waits_since_ms_ = waits_since_ms_.value_or(now_ms_());
    if (now_ms_() - *waits_since_ms_ >= kSilenceMs) {
        return Answer{
            refuse(code::failed, "store " + sources_.store_path + ": the disk is not responding")};
    }
    return std::nullopt;
}

std::optional<StreamingReply::Answer> BackupStream::list_files() {
    Json files = Json::array();
    const auto add = [&files](const std::string& path, std::uint64_t bytes) {
        files.push_back({{"path", path}, {"bytes", bytes}});
    };
    if (!sources_.keyring.empty()) {
        add(sources_.keyring_path, sources_.keyring.size());
    }
    std::uint64_t store_bytes = 0;
    if (sources_.store != nullptr) {
        const auto size = sources_.store->size();
        if (!size) {
            return std::nullopt;
        }
        store_bytes = *size;
        // SQLite would apply a WAL that a crash has left to the restored file. This one replaces
        // it.
        add(sources_.store_path + "-wal", 0);
        add(sources_.store_path, store_bytes);
    }
    left_bytes_ = sources_.keyring.size() + store_bytes;
    return Answer{Json{{"router", sources_.router},
                       {"uid", ::geteuid()},
                       {"gid", ::getegid()},
                       {"files", std::move(files)}},
                  false};
}

std::optional<StreamingReply::Answer> BackupStream::next_data() {
    const std::string data =
        sources_.keyring.empty() ? sources_.store->take() : std::exchange(sources_.keyring, {});
    if (data.empty()) {
        return std::nullopt;
    }
    left_bytes_ = left_bytes_.value_or(0) - data.size();
    return Answer{Json{{"data", hex_of_bytes(routing::view_of_text(data))}}, left_bytes_ == 0U};
}

}  // namespace posthaste::controlplane
