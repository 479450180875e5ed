// SPDX-License-Identifier: BSD-3-Clause
// ReloadModule: gives all modules their configuration, at the start and at every reload. Control
// thread only.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <string>

#include "controlplane/core/control_clock.h"
#include "controlplane/core/module.h"
#include "controlplane/core/modules.h"
#include "controlplane/core/publisher.h"
#include "controlplane/policy/policy_module.h"
#include "controlplane/process/builder.h"
#include "controlplane/process/log.h"
#include "controlplane/reload/reload.h"

namespace posthaste::controlplane {

class ReloadModule final : public Module {
  public:
    struct Parts {
        Config& config;  // the running one, which other modules read
        const ControlClock& clock;
        const Modules& modules;
        Publisher& publisher;
        Builder& builder;
        PolicyModule& policy;
        std::optional<LogLevel> log_level;  // of the command line; overrides the configuration
    };

    static const ModuleInterface kInterface;

    explicit ReloadModule(const Parts& parts);

    [[nodiscard]] std::expected<void, std::string> configure(const Config& config,
                                                             std::uint64_t now_ms) override;
    void report(Json& snapshot) override;

    // Makes them the running configuration and policies. After an error some modules have `next`.
    [[nodiscard]] std::expected<void, std::string> apply(const Config& next,
                                                         const BuiltPolicies& policies);

    // {path, changes: ["..."], result: "applied"|"compiling": not applied yet, as `detail` says}
    //
    // Answers when the policies are compiled and everything is applied, or within `wait_ms`. After
    // an error nothing has changed; `details` has the reasons. refused: also if a later reload
    // has replaced this one.
    [[nodiscard]] Reply reload(std::uint64_t wait_ms);

    // The same, if nobody waits for the answer. The log has it.
    void reload() { reload_.begin(parts_.config.path); }

    // Whether the last reload was refused.
    [[nodiscard]] bool has_failed() const { return reload_.refusal().has_value(); }

    // {path, text: the running configuration as ini, with every key}
    [[nodiscard]] Reply show_config();

  private:
    [[nodiscard]] std::optional<OperationError> refusal(const NextConfig& next) const;
    // Applies the configuration and the policies, or changes nothing. `next` gets the
    // configuration that does not run afterwards.
    [[nodiscard]] Outcome replace_config(NextConfig& next, const BuiltPolicies& policies);
    [[nodiscard]] std::expected<void, std::string> configure_all(const BuiltPolicies& policies);

    Parts parts_;
    Reload reload_;
    std::uint64_t replacements_ = 0;  // of the running configuration
};

}  // namespace posthaste::controlplane
