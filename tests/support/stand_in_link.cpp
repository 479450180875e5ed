// SPDX-License-Identifier: BSD-3-Clause
// The DPDK functions for the link and the burst modes of a stand-in card.
#include <cerrno>
#include <cstdio>

#include "tests/support/stand_in_card.h"

using posthaste::support::stand_in;
using posthaste::support::StandInCard;

namespace {

int read_burst_mode(StandInCard& card, bool receive, rte_eth_burst_mode& mode) {
    if (card.model->vector_thresh == 0) {
        return -ENOTSUP;
    }
    const std::lock_guard guard(card.lock);
    const char* const rx =
        card.rx_free_thresh >= card.model->vector_thresh ? "Vector AVX2 Offload" : "Scalar";
    std::snprintf(mode.info, sizeof mode.info, "%s", receive ? rx : "Vector AVX2");
    return card.refuses_calls() ? -EBUSY : 0;
}

}  // namespace

extern "C" {

// A driver that recovers leaves the link as it was.
int rte_eth_link_get_nowait(std::uint16_t ethdev, rte_eth_link* link) {
    const int rc = DPDK_OWN(rte_eth_link_get_nowait)(ethdev, link);
    if (StandInCard* const card = stand_in(ethdev)) {
        if (card->link_asks_host) {
            card->wait_for_host("link");
        }
        const std::lock_guard guard(card->lock);
        static_cast<void>(card->refuses_calls());
        // The highest requested speed. Otherwise that of the software device: 10 Gbit/s.
        for (const std::uint32_t mbps : {1'000U, 10'000U, 25'000U, 40'000U, 100'000U}) {
            if (!card->model->ignores_speed &&
                (card->link_speeds & rte_eth_speed_bitflag(mbps, RTE_ETH_LINK_FULL_DUPLEX)) != 0) {
                link->link_speed = mbps;
            }
        }
        if (!card->knows_module ||
            (card->switch_needs_rs && card->fec != RTE_ETH_FEC_MODE_CAPA_MASK(RS))) {
            link->link_status = RTE_ETH_LINK_DOWN;
        }
    }
    return rc;
}

// No software device has FEC.
int rte_eth_fec_set(std::uint16_t ethdev, std::uint32_t modes) {
    StandInCard* const card = stand_in(ethdev);
    if (card == nullptr || !card->model->sets_fec) {
        return -ENOTSUP;
    }
    if (modes == RTE_ETH_FEC_MODE_CAPA_MASK(NOFEC)) {
        return -EINVAL;
    }
    const std::lock_guard guard(card->lock);
    card->fec = modes;
    return 0;
}

int rte_eth_fec_get(std::uint16_t ethdev, std::uint32_t* mode) {
    StandInCard* const card = stand_in(ethdev);
    if (card == nullptr || !card->model->sets_fec) {
        return -ENOTSUP;
    }
    const std::lock_guard guard(card->lock);
    const std::uint32_t set = card->fec != 0 ? card->fec : RTE_ETH_FEC_MODE_CAPA_MASK(NOFEC);
    *mode = card->link_uses_baser ? RTE_ETH_FEC_MODE_CAPA_MASK(BASER) : set;
    return card->refuses_calls() ? -EBUSY : 0;
}

int rte_eth_rx_burst_mode_get(std::uint16_t ethdev, std::uint16_t queue, rte_eth_burst_mode* mode) {
    StandInCard* const card = stand_in(ethdev);
    return card != nullptr ? read_burst_mode(*card, true, *mode)
                           : DPDK_OWN(rte_eth_rx_burst_mode_get)(ethdev, queue, mode);
}

int rte_eth_tx_burst_mode_get(std::uint16_t ethdev, std::uint16_t queue, rte_eth_burst_mode* mode) {
    StandInCard* const card = stand_in(ethdev);
    return card != nullptr ? read_burst_mode(*card, false, *mode)
                           : DPDK_OWN(rte_eth_tx_burst_mode_get)(ethdev, queue, mode);
}

}  // extern "C"
