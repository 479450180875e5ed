// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/trace/capability_names.h"

#include <utility>

namespace posthaste::controlplane {

namespace {

std::string request_key(const Json& caller, const Json& conversation, const Json& message) {
    return caller.dump() + conversation.dump() + message.dump();
}

}  // namespace

Json CapabilityNames::addressed(const dataplane::RecordedFrame& frame) const {
    const std::span message = dataplane::find_message(frame.bytes);
    if (message.empty()) {
        return nullptr;
    }
    const auto& header = *reinterpret_cast<const routing::WireHeader*>(message.data());
    if (header.addressing() == 0) {
        return nullptr;
    }
    const std::string name = header.destination == filter_.capability
                                 ? filter_.capability_name.data()
                                 : host_.capability_name(header.destination);
    return name.empty() ? Json() : Json(name);
}

void CapabilityNames::complete(Json& frame, const Json& addressed) {
    const Json kind = frame["kind"];
    if (!addressed.is_null()) {
        frame["capability"] = addressed;
    }
    if (kind == "request" && !frame["capability"].is_null()) {
        if (requests_[1].size() == kRequestsMax) {
            requests_[0] = std::exchange(requests_[1], {});
        }
        requests_[1].emplace(request_key(frame["source"], frame["conversation"], frame["message"]),
                             frame["capability"]);
    } else if (kind == "answer" || kind == "failure" || kind == "part") {
        const std::string key = request_key(frame["destination"],
                                            frame["conversation"],
                                            frame[kind == "part" ? "request" : "message"]);
        for (const auto& requests : requests_) {
            if (const auto request = requests.find(key); request != requests.end()) {
                frame["capability"] = request->second;
            }
        }
    }
}

}  // namespace posthaste::controlplane
