// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/selftest/session.h"

#include <rte_eal.h>
#include <rte_ethdev.h>
#include <rte_lcore.h>

#include <array>
#include <optional>
#include <random>
#include <utility>

#include "controlplane/core/pools.h"
#include "controlplane/numa/node_planner.h"
#include "controlplane/process/eal.h"
#include "controlplane/process/log.h"
#include "controlplane/selftest/checks.h"
#include "controlplane/selftest/device_cable.h"
#include "controlplane/selftest/report.h"
#include "dataplane/ports/burst_modes.h"

namespace posthaste::controlplane::selftest {
namespace {

constexpr const char* kAskDoctor = "posthastectl doctor lists missing prerequisites";

// Locally administered, so that no card and no virtual router has it.
routing::Mac random_mac() {
    std::random_device source;
    routing::Mac mac;
    for (std::uint8_t& byte : mac.bytes) {
        byte = static_cast<std::uint8_t>(source());
    }
    mac.bytes[0] = 2;
    return mac;
}

Json thread_facts(const Eal& eal) {
    Json threads = Json::array();
    for (unsigned lcore = 0; lcore < eal.cpus().size(); ++lcore) {
        Json thread = {{"role", lcore == 0 ? "control" : "worker " + std::to_string(lcore - 1)},
                       {"cpu", eal.cpus()[lcore]}};
        if (const auto node = static_cast<int>(rte_lcore_to_socket_id(lcore)); node >= 0) {
            thread["node"] = node;
        }
        threads.push_back(thread);
    }
    return {{"threads", threads}, {"iova", rte_eal_iova_mode() == RTE_IOVA_PA ? "PA" : "VA"}};
}

Json driver_facts(Device& device) {
    const dataplane::Port& port = device.port();
    Json facts = {{"driver", port.driver()}};
    const std::uint16_t ethdev = port.ethdev();
    if (std::array<char, 128> firmware{};
        rte_eth_dev_fw_version_get(ethdev, firmware.data(), firmware.size() - 1) == 0) {
        facts["firmware"] = firmware.data();
    }
    facts["rx_queues"] = port.rx_queues();
    facts["tx_queues"] = port.tx_queues();
    facts["rx_descriptors"] = port.rx_descriptors();
    facts["tx_descriptors"] = port.tx_descriptors();
    const dataplane::BurstModes modes = dataplane::burst_modes_of(device.ports());
    if (!modes.rx.empty()) {
        facts["rx_burst_mode"] = modes.rx;
    }
    if (!modes.tx.empty()) {
        facts["tx_burst_mode"] = modes.tx;
    }
    facts["rss"] = port.offers_rss();
    facts["checksum_offload"] = port.offers_rx_checksum();
    facts["promiscuous"] = rte_eth_promiscuous_get(ethdev) == 1;
    if (rte_eth_fc_conf pause{}; rte_eth_dev_flow_ctrl_get(ethdev, &pause) == 0) {
        facts["flow_control"] = pause.mode != RTE_ETH_FC_NONE;
    }
    const dataplane::PortStats stats = device.stats();
    facts["counters"] = {{"received", stats.rx_frames},
                         {"sent", stats.tx_frames},
                         {"missed", stats.rx_missed},
                         {"no_mbuf", stats.rx_no_mbuf},
                         {"rx_errors", stats.rx_errors},
                         {"tx_errors", stats.tx_errors}};
    return facts;
}

class Session {
  public:
    Session(const Plan& plan, const Tell& tell)
        : plan_(plan),
          tell_(tell),
          progress_{[this](const std::string& check, const std::string& subject) {
                        check_ = check;
                        subject_ = subject;
                        tell_(to_line({{"begin", Json::array({check, subject})}}));
                    },
                    [this](const CheckResult& result) {
                        tell_(to_line({{"result", result_json(check_, subject_, result)}}));
                    }} {}

    void run(const FindProblems& find_problems, bool with_second_mac) {
        progress_.begin("start", "");
        const std::vector<std::string> problems = find_problems(plan_.config);
        for (const std::string& problem : problems) {
            progress_.result({Verdict::failed, problem, kAskDoctor});
        }
        if (!problems.empty()) {
            return;
        }
        MemoryPlan memory = plan_memory(plan_.config);
        check_nodes(memory);
        progress_.begin("start", "");
        const auto eal = Eal::start(plan_.config);
        if (!eal) {
            progress_.result({Verdict::failed, eal.error(), kAskDoctor});
            return;
        }
        tell_(to_line({{"settings", thread_facts(**eal)}}));
        memory.nodes = (*eal)->nodes();
        plan_.config = with_planned_workers(plan_.config, memory.nodes);
        const auto pools = Pools::open(memory);
        if (!pools) {
            progress_.result({Verdict::failed, pools.error(), kAskDoctor});
            return;
        }
        try_devices(*pools, with_second_mac ? std::optional(random_mac()) : std::nullopt);
    }

  private:
    void check_nodes(const MemoryPlan& memory) {
        const Topology topology = read_topology();
        const auto placement = place_router(plan_.config, memory, topology);
        if (!topology.has_several_nodes() || !placement) {
            return;
        }
        progress_.begin("numa", "");
        for (const NodeRemark& remark : placement->warnings) {
            progress_.result({Verdict::warning,
                              remark.to_text(),
                              "see /usr/share/doc/posthaste/tools/docs/appliance.md; this may "
                              "reduce the throughput below"});
        }
        if (placement->warnings.empty()) {
            progress_.result({Verdict::ok, "no NIC or worker is on the wrong node"});
        }
    }

    void try_devices(const Pools& pools, std::optional<routing::Mac> second_mac) {
        std::vector<Device> devices;
        for (const Side side : {0U, 1U}) {
            const PortConfig& port = plan_.config.ports[side];
            progress_.begin("open", port.name);
            auto device = Device::open(plan_, side, pools.frames_of(port), second_mac);
            if (!device) {
                progress_.result(
                    {Verdict::failed,
                     device.error(),
                     "change that key; the selftest gives both ports the largest MTU "
                     "and all VLANs of the two, unless --mtu and --vlan choose others"});
                continue;
            }
            progress_.result({Verdict::ok, "the device starts with the router's settings"});
            tell_(to_line({{"port", driver_facts(*device)}, {"side", side}}));
            devices.push_back(std::move(*device));
        }
        if (devices.size() == 2) {
            DeviceCable cable(
                devices[0], devices[1], plan_.config.dataplane.udp_port, is_interrupted);
            try {
                run_checks(plan_, cable, progress_);
            } catch (const Interrupted&) {
                return;  // run_child() reports it
            }
            for (const Side side : {0U, 1U}) {
                tell_(to_line({{"port", driver_facts(devices[side])}, {"side", side}}));
            }
        }
        progress_.begin("close", "");
    }

    Plan plan_;
    const Tell& tell_;
    std::string check_;
    std::string subject_;
    Progress progress_;
};

}  // namespace

void run_session(const Plan& plan,
                 const FindProblems& find_problems,
                 bool with_second_mac,
                 const Tell& tell) {
    set_log_level(plan.config.system.log_level);
    Session(plan, tell).run(find_problems, with_second_mac);
    log_flush_all();
}

}  // namespace posthaste::controlplane::selftest
