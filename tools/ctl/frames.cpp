// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/frames.h"

#include <unistd.h>

#include <iostream>
#include <utility>

#include "tools/ctl/frame_output.h"
#include "tools/ctl/pcapng.h"
#include "tools/ctl/text.h"
#include "tools/ctl/trace_text.h"

namespace posthaste::tools {

namespace {

enum class FrameFormat : std::uint8_t { text, json, otlp, pcapng };

struct FramesRequest {
    std::vector<std::string> words;  // without the options of the client
    std::string path = "-";
    FrameFormat format = FrameFormat::text;
};

FramesRequest split_frames_request(const std::vector<std::string>& typed,
                                   const Settings& settings) {
    const bool capture = typed.front() == "capture";
    FramesRequest request;
    if (settings.json) {
        request.format = FrameFormat::json;
    } else if (capture) {
        request.format = FrameFormat::pcapng;
    }
    for (std::size_t i = 0; i < typed.size(); ++i) {
        if (typed[i] == "--write" && i + 1 < typed.size() && !typed[i + 1].starts_with("--")) {
            request.path = typed[++i];
        } else if (typed[i].starts_with("--write=")) {
            request.path = typed[i].substr(typed[i].find('=') + 1);
        } else if (typed[i] == "--otlp" && !capture) {
            request.format = FrameFormat::otlp;
        } else {
            request.words.push_back(typed[i]);
        }
    }
    return request;
}

// Turns the answers into bytes of one format, and counts their frames.
class FrameEncoder {
  public:
    explicit FrameEncoder(FrameFormat format) : format_(format) {
        std::random_device device;
        random_.seed(std::uint64_t{device()} << 32 | device());
    }

    std::string encode(const Json& data) {
        const auto lost = data.at("lost").get<std::uint64_t>();
        if (lost_ == 0 && lost != 0) {
            std::cerr << "frames arrive faster than they are recorded; use a narrower filter\n";
        }
        lost_ = lost;
        std::string bytes;
        for (const Json& frame : data.at("frames")) {
            ++frames_;
            bytes += encode_frame(frame, lost_ - std::exchange(lost_told_, lost_));
        }
        return bytes;
    }

    [[nodiscard]] std::string summary() const {
        return grouped(frames_) + (frames_ == 1 ? " frame, " : " frames, ") + grouped(lost_) +
               " not recorded\n";
    }

  private:
    std::string encode_frame(const Json& frame, std::uint64_t lost) {
        if (format_ == FrameFormat::pcapng) {
            return pcapng_packet(frame, lost);
        }
        if (format_ == FrameFormat::otlp) {
            return printable_json(trace_spans(frame, random_));
        }
        if (format_ == FrameFormat::text) {
            return trace_text(frame);
        }
        Json line = frame;
        line["lost"] = lost;
        return printable_json(line);
    }

    FrameFormat format_;
    std::mt19937_64 random_;
    std::uint64_t frames_ = 0;
    std::uint64_t lost_ = 0;
    std::uint64_t lost_told_ = 0;
};

void announce_frames(const FramesRequest& request, const Json& start) {
    if (!start.at("silent").empty()) {
        std::cerr << "these routers are not included (busy or not reachable): "
                  << cell("silent", start.at("silent")) << '\n';
    }
    std::cerr << request.words.front() + " runs on " + cell("router", start.at("router")) +
                     "; Ctrl-C stops it\n";
}

// The file is opened after the router has accepted the command, so wrong usage does not empty it.
Result write_frames(RouterClient& router,
                    const FramesRequest& request,
                    const Json& start,
                    const Settings& settings) {
    FrameOutput output(request.path);
    output.write(request.format == FrameFormat::pcapng ? pcapng_header(start) : "");
    if (!output.error().empty()) {
        return failure(settings, kExitFailed, controlplane::code::failed, output.error());
    }
    announce_frames(request, start);
    FrameEncoder encoder(request.format);
    Result result;
    for (bool more = true; more && output.wants_more();) {
        const auto answer = router.ask_on();
        if (!answer || !(*answer)["ok"].get<bool>()) {
            result = failure_of(answer, settings);
            break;
        }
        output.write(encoder.encode((*answer)["data"]));
        more = answer->value("more", false);
    }
    if (!output.error().empty()) {
        return failure(settings, kExitFailed, controlplane::code::failed, output.error());
    }
    result.err += encoder.summary();
    return result;
}

}  // namespace

Result run_frames(RouterClient& router,
                  const std::vector<std::string>& typed,
                  const Settings& settings) {
    const FramesRequest request = split_frames_request(typed, settings);
    if (request.format == FrameFormat::pcapng && request.path == "-" &&
        ::isatty(STDOUT_FILENO) == 1) {
        return failure(
            settings,
            kExitUsage,
            controlplane::code::usage,
            "capture writes pcapng; use --write FILE, or a pipe into: wireshark -k -i -");
    }
    const auto start = router.ask(request.words);
    if (!start || !(*start)["ok"].get<bool>()) {
        return failure_of(start, settings);
    }
    Result result = write_frames(router, request, (*start)["data"], settings);
    router.disconnect();  // ends the command in the router
    return result;
}

}  // namespace posthaste::tools
