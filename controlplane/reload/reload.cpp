// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/reload/reload.h"

#include <functional>
#include <utility>

#include "controlplane/cluster/keyring_file.h"
#include "controlplane/config/loopback_mtu.h"
#include "controlplane/config/queue_defaults.h"
#include "controlplane/identity/secret_files.h"
#include "controlplane/process/log.h"

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kSectionsFreedAtOnce = 1'024;

OperationError errors_in(const std::string& path, const std::string& text) {
    return {
        std::string(code::bad_config), path + " has errors; nothing was changed", lines_of(text)};
}

// Returns the error.
std::optional<std::string> read_keys(NextConfig& next) {
    if (next.config.cluster.keyring.empty()) {
        return std::nullopt;
    }
    const auto keys = read_keyring(next.config.cluster.keyring);
    next.keys = keys.value_or(next.keys);
    return keys ? std::nullopt : std::optional(keys.error() + "\n");
}

void log_outcome(const Outcome& outcome) {
    if (outcome.has_value()) {
        for (const Json& change : (*outcome)["changes"]) {
            log_notice("reload: " + change.get<std::string>());
        }
        if ((*outcome)["changes"].empty()) {
            log_notice("reload: no changes");
        }
        return;
    }
    std::string text = "reload: " + outcome.error().message;
    for (const std::string& line : outcome.error().details) {
        text += "\n  " + line;
    }
    log_error(text);
}

}  // namespace

Reload::Result Reload::begin(const std::string& path) {
    if (result_ != nullptr) {
        const std::optional<OperationError> earlier = refusal_;  // this says nothing about the file
        finish(refuse(code::refused, "a later reload has replaced this one; it changed nothing"));
        refusal_ = earlier;
    }
    path_ = path;
    result_ = std::make_shared<std::optional<Outcome>>();
    const Result result = result_;
    if (!building_) {
        read_file();
    }
    return result;
}

void Reload::read_file() {
    submit(
        [this, path = path_, running = steps_.running, result = result_]() -> Builder::Completion {
            auto next = std::make_shared<NextConfig>();
            const auto keeps_mtus = [&running](const Config& jumbo) {
                return running != nullptr && has_same_mtus(*running, jumbo);
            };
            auto loaded = load_config(path, keeps_mtus)
                              .and_then(std::bind_front(with_default_secret_file, running))
                              .and_then(with_secrets);
            auto errors = loaded.has_value() ? std::nullopt : std::optional(loaded.error().text);
            if (loaded.has_value()) {
                next->config = std::move(*loaded);
                errors = read_keys(*next);
                if (running != nullptr) {
                    keep_queues_of_absent_interfaces(*running, next->config);
                    next->config.cluster.default_node = running->cluster.default_node;
                    next->difference = compare_configs(*running, next->config);
                    next->statics = static_changes(*running, next->config);
                }
            }
            return [this, next, errors, result] {
                building_ = false;
                if (result != result_) {
                    read_file();
                } else if (errors.has_value()) {
                    finish(std::unexpected(errors_in(path_, *errors)));
                } else if (auto why = steps_.refusal(*next); why.has_value()) {
                    finish(std::unexpected(std::move(*why)));
                } else {
                    compile(next);
                    return;
                }
                discard(*next);
            };
        });
}

void Reload::compile(const std::shared_ptr<NextConfig>& next) {
    submit([this,
            next,
            try_start = steps_.try_start,
            running = steps_.policies(),
            result = result_]() -> Builder::Completion {
        const auto starts = try_start(next->config);
        auto built = std::make_shared<const std::expected<BuiltPolicies, ConfigError>>(
            build_policies(policy_source(next->config), running));
        return [this, next, starts, built, result] {
            building_ = false;
            if (result != result_) {
                read_file();
                discard(*next);
                return;
            }
            policy_errors_ = built->has_value() ? "" : built->error().text;
            if (!built->has_value()) {
                finish(std::unexpected(errors_in(path_, policy_errors_)));
            } else if (auto why = steps_.refusal(*next); why.has_value()) {  // agents may have come
                finish(std::unexpected(std::move(*why)));
            } else if (!starts.has_value()) {
                finish(refuse(code::full, starts.error() + "; nothing was changed"));
            } else {
                finish(steps_.apply(*next, **built));
            }
            discard(*next);
        };
    });
}

// Thousands of sections take milliseconds to free, so the builder thread does it.
void Reload::discard(NextConfig& next) {
    if (next.config.static_agents.size() + next.config.routes.size() > kSectionsFreedAtOnce) {
        static_cast<void>(builder_.submit([old = std::make_shared<NextConfig>(std::move(next))] {
            *old = {};
            return Builder::Completion{};
        }));
    }
}

void Reload::submit(Builder::Job job) {
    building_ = builder_.submit(std::move(job));
    if (!building_) {
        finish(refuse(code::refused,
                      "too many other jobs wait for the builder thread; nothing was changed"));
    }
}

void Reload::finish(Outcome outcome) {
    log_outcome(outcome);
    refusal_ = outcome.has_value() ? std::nullopt : std::optional(outcome.error());
    *std::exchange(result_, nullptr) = std::move(outcome);
}

ReloadAnswer::ReloadAnswer(Reload::Result result,
                           std::string path,
                           std::uint64_t wait_ms,
                           Clock now_ms)
    : result_(std::move(result)),
      path_(std::move(path)),
      now_ms_(std::move(now_ms)),
      until_ms_(now_ms_() + wait_ms) {}

std::optional<StreamingReply::Answer> ReloadAnswer::next() {
    if (result_->has_value()) {
        return Answer{**result_};
    }
    if (now_ms_() < until_ms_) {
        return std::nullopt;
    }
    return Answer{Json{{"path", path_},
                       {"changes", Json::array()},
                       {"result", "compiling"},
                       {"detail",
                        "the policies are still being compiled, and nothing has changed yet; "
                        "'show policies' and the log will have the result"}}};
}

}  // namespace posthaste::controlplane
