// SPDX-License-Identifier: BSD-3-Clause
// PathsModule: tests the paths to other routers, and uses those that work. Control thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <tl/expected.hpp>
#include <utility>

#include "controlplane/command/event_log.h"
#include "controlplane/core/control_clock.h"
#include "controlplane/core/frame_io.h"
#include "controlplane/core/module.h"
#include "controlplane/core/publisher.h"
#include "controlplane/neighbours/neighbours.h"
#include "controlplane/ports/ports.h"
#include "controlplane/routes/path_tests.h"
#include "controlplane/routes/router_table.h"

namespace posthaste::controlplane {

class PathsModule final : public Module {
  public:
    struct Parts {
        const Config& config;
        const ControlClock& clock;
        Publisher& publisher;
        FrameIo& io;
        EventLog& events;
        const Ports& ports;
        const Neighbours& neighbours;
        RouterTable& router_table;
    };

    // Whether the router in that slot of the RouterTable answers on one of its paths.
    using Reached = std::function<void(std::uint16_t router, bool reached, std::uint64_t now_ms)>;

    explicit PathsModule(const Parts& parts);

    [[nodiscard]] tl::expected<void, std::string> configure(const Config& config,
                                                            std::uint64_t now_ms) override;
    [[nodiscard]] bool poll(Phase phase, std::uint64_t now_ms) override;

    // The observer is called for all routers after any path has changed.
    void on_change(Reached observer) { reached_ = std::move(observer); }

    [[nodiscard]] const PathTests& path_tests() const noexcept { return path_tests_; }

  private:
    // What the list of paths to test depends on.
    struct PathBasis {
        std::uint64_t router_changes = 0;
        std::uint32_t ports_up = 0;
        friend bool operator==(const PathBasis&, const PathBasis&) = default;
    };

    void serve_path_reply(const dataplane::Punted& punted, std::uint64_t now_ms);
    void test_paths(std::uint64_t now_ms);
    void send_path_test(const PathTests::Test& test);
    void note_path(const PathTests::Change& change);
    void note_path(const PathTests::SizeChange& change);

    Parts parts_;
    PathTests path_tests_{routing::KeyHash::random_key().words[0]};
    std::optional<PathBasis> path_basis_;  // nullopt: the list must be made anew
    Reached reached_ = [](std::uint16_t, bool, std::uint64_t) {};
};

}  // namespace posthaste::controlplane
