// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/ports/capture_files.h"

#include <algorithm>
#include <bit>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <string_view>

namespace posthaste::controlplane {

namespace {

constexpr std::uint32_t kPcapFileHeaderBytes = 24;
constexpr std::uint32_t kPcapRecordHeaderBytes = 16;
constexpr std::uint32_t kLinkTypeEthernet = 1;

struct CaptureSummary {
    std::uint32_t link_type = kLinkTypeEthernet;  // of any interface that is not Ethernet
    std::uint64_t frames = 0;
    std::uint64_t partial_frames = 0;  // cut by the snap length
    bool is_truncated = false;
};

// Walks the record headers of a capture. Unknown formats are left to libpcap to report.
class CaptureScanner {
  public:
    explicit CaptureScanner(const std::string& path) : file_(path, std::ios::binary) {}

    CaptureSummary scan(std::uint64_t frames_max) {
        const std::uint32_t magic = word();
        const bool is_pcapng = magic == kSectionBlock;
        if (is_pcapng) {
            read_block(magic);
        } else if (set_byte_order(magic, kMicroseconds) || set_byte_order(magic, kNanoseconds)) {
            skip(16);                           // version, reserved fields and snap length
            const std::uint32_t link = word();  // the upper half describes the FCS
            add_interface(link & 0xffff);
        } else {
            return {};
        }
        while (!found_.is_truncated && found_.frames < frames_max &&
               file_.peek() != std::ifstream::traits_type::eof()) {
            if (is_pcapng) {
                read_block(word());
            } else {
                read_record();
            }
        }
        return found_;
    }

  private:
    static constexpr std::uint32_t kMicroseconds = 0xa1b2c3d4;
    static constexpr std::uint32_t kNanoseconds = 0xa1b23c4d;
    static constexpr std::uint32_t kByteOrderMagic = 0x1a2b3c4d;
    static constexpr std::uint32_t kSectionBlock = 0x0a0d0d0a;
    static constexpr std::uint32_t kInterfaceBlock = 1;
    static constexpr std::uint32_t kObsoletePacketBlock = 2;
    static constexpr std::uint32_t kSimplePacketBlock = 3;
    static constexpr std::uint32_t kEnhancedPacketBlock = 6;

    bool set_byte_order(std::uint32_t magic, std::uint32_t expected) {
        is_big_endian_ = magic == std::byteswap(expected);
        return is_big_endian_ || magic == expected;
    }

    std::uint32_t word() {
        std::uint32_t value = 0;
        found_.is_truncated |= !file_.read(reinterpret_cast<char*>(&value), sizeof value);
        return is_big_endian_ ? std::byteswap(value) : value;
    }

    void skip(std::streamsize bytes) {
        found_.is_truncated |= bytes < 0 || file_.ignore(bytes).gcount() != bytes;
    }

    void add_interface(std::uint32_t link_type) {
        if (!found_.is_truncated && link_type != kLinkTypeEthernet) {
            found_.link_type = link_type;
        }
    }

    void add_frame(std::uint32_t captured, std::uint32_t original) {
        if (!found_.is_truncated) {
            ++found_.frames;
            found_.partial_frames += captured < original ? 1 : 0;
        }
    }

    void read_record() {
        skip(8);  // timestamp
        const std::uint32_t captured = word();
        const std::uint32_t original = word();
        skip(captured);
        add_frame(captured, original);
    }

    // A pcapng block has its type, its total length, a body, and the length again.
    void read_block(std::uint32_t type) {
        is_big_endian_ = is_big_endian_ && type != kSectionBlock;
        std::uint32_t length = word();
        const auto finish = [this, &length](std::streamsize body_bytes_read) {
            skip(std::streamsize{length} - 12 - body_bytes_read);
            const std::uint32_t repeated = word();
            found_.is_truncated |= repeated != length;
        };
        if (type == kSectionBlock) {
            set_byte_order(word(), kByteOrderMagic);
            length = is_big_endian_ ? std::byteswap(length) : length;
            finish(4);
        } else if (type == kInterfaceBlock) {
            add_interface(is_big_endian_ ? word() >> 16 : word() & 0xffff);
            finish(4);
        } else if (type == kEnhancedPacketBlock || type == kObsoletePacketBlock) {
            skip(12);  // interface and timestamp
            const std::uint32_t captured = word();
            const std::uint32_t original = word();
            finish(20);
            add_frame(captured, original);
        } else if (type == kSimplePacketBlock) {
            const std::uint32_t original = word();
            finish(4);
            add_frame(length - 16, original);
        } else {
            finish(0);
        }
    }

    std::ifstream file_;
    bool is_big_endian_ = false;
    CaptureSummary found_;
};

std::string link_type_text(std::uint32_t type) {
    const char* const name = type == 113 || type == 276 ? " (Linux cooked, from tcpdump -i any)"
                             : type == 101 || type == 228 || type == 229 ? " (raw IP)"
                                                                         : "";
    return std::to_string(type) + name;
}

// The key appears once for each queue.
std::vector<std::string> capture_paths(const std::string& device, std::string_view key) {
    std::vector<std::string> paths;
    std::istringstream items(device);
    for (std::string item; std::getline(items, item, ',');) {
        if (item.starts_with(key)) {
            paths.push_back(item.substr(key.size()));
        }
    }
    return paths;
}

}  // namespace

std::vector<std::string> capture_input_problems(const std::string& device,
                                                std::uint64_t frames_max) {
    std::vector<std::string> problems;
    for (const std::string& path : capture_paths(device, "rx_pcap=")) {
        if (std::error_code error; !std::filesystem::is_regular_file(path, error)) {
            continue;
        }
        const CaptureSummary found = CaptureScanner(path).scan(frames_max);
        if (found.link_type != kLinkTypeEthernet) {
            problems.push_back("'" + path + "' has the unsupported link type " +
                               link_type_text(found.link_type) +
                               "; capture on one Ethernet interface");
        }
        if (found.partial_frames > 0) {
            problems.push_back("'" + path + "' has a short snap length, which cut " +
                               std::to_string(found.partial_frames) + " of " +
                               std::to_string(found.frames) +
                               " frames; capture whole frames (tcpdump -s 0)");
        }
        if (found.is_truncated) {
            problems.push_back("'" + path + "' is truncated or corrupt after " +
                               std::to_string(found.frames) + " frames");
        }
    }
    return problems;
}

std::string capture_output_problem(const std::string& device,
                                   std::uint64_t frames,
                                   std::uint64_t bytes) {
    std::uint64_t missing = frames * kPcapRecordHeaderBytes + bytes;
    std::string names;
    bool is_full = false;
    for (const std::string& path : capture_paths(device, "tx_pcap=")) {
        names += (names.empty() ? "'" : ", '") + path + "'";
        std::error_code error;
        if (const std::uint64_t size = std::filesystem::file_size(path, error); !error) {
            missing -=
                std::min(missing, size - std::min<std::uint64_t>(size, kPcapFileHeaderBytes));
            is_full |= std::filesystem::space(path, error).available == 0;
        } else if (std::filesystem::canonical(path, error) == "/dev/full") {
            is_full = true;
        } else {
            return {};  // a pipe or /dev/null has no size to compare
        }
    }
    if (names.empty() || missing == 0) {
        return {};
    }
    return std::to_string(missing) + " bytes are missing from " + names + ": " +
           (is_full ? "the disk is full" : "a write failed; check for a full disk or a quota");
}

}  // namespace posthaste::controlplane
