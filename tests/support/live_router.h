// SPDX-License-Identifier: BSD-3-Clause
// LiveRouter: a whole router in this process, with its commands.
//
// Its ini file is in live_router.cpp. The one in a cluster has policies, agent 1 has registered and
// sent messages, and there is a peer without ports. The one alone has received nothing. EAL must
// have two lcores.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>

#include "controlplane/cluster/cluster.h"
#include "controlplane/command/streaming_reply.h"
#include "controlplane/core/modules.h"
#include "tests/support/scratch_directory.h"

namespace posthaste::controlplane {
class Router;
}

namespace posthaste::test {

class LiveRouter {
  public:
    static constexpr std::uint32_t kPeersAgent = 1;  // by support::numbered_id()

    enum class Kind { alone, in_cluster };

    // Returns when the frames were received and the peer is connected.
    explicit LiveRouter(Kind kind);
    // A router with this configuration and no peer. It keeps its files in a scratch directory.
    explicit LiveRouter(controlplane::Config config);
    // Every frame is accounted for, and every buffer is back.
    ~LiveRouter();
    LiveRouter(const LiveRouter&) = delete;
    LiveRouter& operator=(const LiveRouter&) = delete;

    // One cycle of the control thread, and one of the peer. While somebody watches events, two
    // events happen.
    void turn();
    // False: the condition did not hold in time.
    [[nodiscard]] bool turn_until(const std::function<bool()>& condition);

    // Replaces a text of the ini file, for a reload.
    void change_ini(const std::string& from, const std::string& to) const;

    // From now on both routers of the cluster claim another agent in every turn, so the two never
    // know the same.
    void keep_changing() { changes_ = kPeersAgent; }

    template <typename Module>
    [[nodiscard]] Module& module() const {
        return *modules().find<Module>();
    }

    [[nodiscard]] std::uint64_t now_ms() const;

    // An address for its cluster that no other test process uses. An ini file may not have it.
    [[nodiscard]] static routing::IpAddress loopback_of_process();

    // The first answer, however long it takes.
    [[nodiscard]] controlplane::Outcome answer(const std::string& line);

  private:
    void open(const controlplane::Config& config);
    [[nodiscard]] const controlplane::Modules& modules() const;

    support::ScratchDirectory directory_;
    std::string ini_ = directory_ / "west-1.ini";
    std::unique_ptr<controlplane::Router> router_;
    std::unique_ptr<controlplane::Cluster> peer_;
    std::atomic<std::uint32_t> changes_ = 0;  // turn() may be called by another thread
};

}  // namespace posthaste::test
