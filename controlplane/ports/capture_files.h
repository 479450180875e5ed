// SPDX-License-Identifier: BSD-3-Clause
// Checks the files of a pcap port. DPDK's driver treats every input as Ethernet, stops silently at
// a damaged record, and ignores write errors (pcap/pcap_ethdev.c: eth_pcap_rx, eth_pcap_tx_dumper).
//
// Both functions block on file I/O. They skip pipes, which can be read only once.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace posthaste::controlplane {

// Describes what is wrong with the rx_pcap files of a device string, in pcap or pcapng format.
// Reads at most `frames_max` frames of each file.
[[nodiscard]] std::vector<std::string> capture_input_problems(const std::string& device,
                                                              std::uint64_t frames_max);

// Describes the loss if the tx_pcap files are too short for the transmitted `frames` and `bytes`.
// Otherwise returns an empty string.
[[nodiscard]] std::string capture_output_problem(const std::string& device,
                                                 std::uint64_t frames,
                                                 std::uint64_t bytes);

}  // namespace posthaste::controlplane
