// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/pcapng.h"

#include "routing/base/hex_text.h"

namespace posthaste::tools {

namespace {

enum class PcapngBlock : std::uint32_t { section = 0x0a0d0d0a, interface = 1, packet = 6 };

enum class PcapngOption : std::uint16_t {
    end = 0,
    comment = 1,
    shb_userappl = 4,
    if_name = 2,
    if_tsresol = 9,
    epb_flags = 2,
    epb_dropcount = 4,
};

constexpr std::uint32_t kByteOrderMagic = 0x1a2b3c4d;
constexpr std::uint16_t kLinkTypeEthernet = 1;
constexpr std::uint8_t kNanosecondDigits = 9;
constexpr std::uint32_t kInbound = 1;
constexpr std::uint32_t kOutbound = 2;

std::string little_endian(std::uint64_t value, std::size_t bytes) {
    std::string text;
    for (; text.size() < bytes; value >>= 8) {
        text.push_back(static_cast<char>(value));
    }
    return text;
}

std::string in_words(std::string bytes) {
    bytes.resize((bytes.size() + 3) / 4 * 4);
    return bytes;
}

std::string pcapng_option(PcapngOption option, const std::string& value) {
    return little_endian(static_cast<std::uint16_t>(option), 2) + little_endian(value.size(), 2) +
           in_words(value);
}

std::string pcapng_block(PcapngBlock type, std::string body) {
    body += pcapng_option(PcapngOption::end, "");
    const std::string length = little_endian(body.size() + 12, 4);
    return little_endian(static_cast<std::uint32_t>(type), 4) + length + body + length;
}

}  // namespace

std::string pcapng_header(const Json& start) {
    std::string section = little_endian(kByteOrderMagic, 4);
    section += little_endian(1, 2) + little_endian(0, 2);  // version 1.0
    section += little_endian(UINT64_MAX, 8);               // its length is not known
    section += pcapng_option(PcapngOption::comment, "router " + start.value("router", ""));
    section += pcapng_option(PcapngOption::shb_userappl, "posthastectl");
    std::string blocks = pcapng_block(PcapngBlock::section, section);
    for (const Json& port : start.at("ports")) {
        std::string body = little_endian(kLinkTypeEthernet, 4);  // with two reserved bytes
        body += little_endian(start.at("frame_bytes").get<std::uint32_t>(), 4);
        body += pcapng_option(PcapngOption::if_name, port.get<std::string>());
        body += pcapng_option(PcapngOption::if_tsresol, little_endian(kNanosecondDigits, 1));
        blocks += pcapng_block(PcapngBlock::interface, body);
    }
    return blocks;
}

std::string pcapng_packet(const Json& frame, std::uint64_t lost) {
    const auto at_ns = frame.at("at_ns").get<std::uint64_t>();
    const std::string data = routing::bytes_of_hex(frame.at("data").get<std::string>());
    const std::uint32_t direction = frame.at("sent").get<bool>() ? kOutbound : kInbound;
    std::string body = little_endian(frame.at("port").get<std::uint32_t>(), 4);
    body += little_endian(at_ns >> 32, 4) + little_endian(at_ns, 4);
    body += little_endian(data.size(), 4);
    body += little_endian(frame.at("bytes").get<std::uint32_t>(), 4);
    body += in_words(data);
    body += pcapng_option(PcapngOption::comment, frame.at("comment").get<std::string>());
    if (const Json name = frame.value("capability", Json()); name.is_string()) {
        // The frame has only its id. posthaste.lua reads this comment.
        body += pcapng_option(PcapngOption::comment, "capability " + name.get<std::string>());
    }
    body += pcapng_option(PcapngOption::epb_flags, little_endian(direction, 4));
    if (lost != 0) {
        body += pcapng_option(PcapngOption::epb_dropcount, little_endian(lost, 8));
    }
    return pcapng_block(PcapngBlock::packet, std::move(body));
}

}  // namespace posthaste::tools
