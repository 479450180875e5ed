// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/quic/ending.h"

namespace posthaste::link {

Ending Ending::by_peer(Code code, const std::string& own_id) {
    switch (code) {
        case Code::done:
            return {code, "it has exited; start it again"};
        case Code::stopped:
            return {code,
                    "it was stopped with streams open; give it a longer --drain-timeout; for HTTP "
                    "keep-alive connections, make the server send \"Connection: close\""};
        case Code::not_listed:
            return {code,
                    "it does not allow " + own_id +
                        "; add that id to its --allow or --trust file, and send it SIGHUP",
                    true};
        case Code::wrong_key:
            return {code,
                    "it reports that our TLS key does not match our id; check the path between the "
                    "two ends",
                    true};
        case Code::full:
            return {code, "it has too many connections; start another provider"};
        case Code::displaced:
            return {code,
                    "it reached its limit and disconnected us to admit another caller; raise its "
                    "--max-streams, or start another provider"};
        case Code::no_memory:
            return {code,
                    "too much of our data is queued for its server; check why the server is not "
                    "reading"};
        case Code::silent:
            return {code, "it has received nothing from us; check the network and the routers"};
        default:
            return {Code::reset, "it has closed the connection; see its standard error"};
    }
}

std::string refusal_text(ph_error error) {
    switch (error) {
        case PH_UNKNOWN_AGENT:
            return "it is no longer registered; check that its posthaste-link is running and has "
                   "network access";
        case PH_NO_PROVIDER:
            // A gate that is down or a firewall causes the same error as a process that has exited.
            return "its port or its connection to a gate is closed; check that its posthaste-link "
                   "and any gate are running, and that no firewall rejects its packets";
        case PH_TOO_LARGE:
            return "the path MTU is too small for QUIC, and it has not answered our fragmented "
                   "packets; upgrade its posthaste-link";
        case PH_FORBIDDEN:
            return "an access rule forbids it; add this tenant to accept_from of the other one";
        case PH_UNAUTHORISED:
            return "a content policy of a router drops the frames; 'posthastectl show policies' "
                   "names it";
        case PH_RATE_LIMITED:
        case PH_LIMITED_NO_ANSWER:
            return "a router's rate limit refuses the frames; raise that limit";
        default:
            return std::string("a router refuses the frames: ") + ph_error_text(error) +
                   "; see 'posthastectl show drops'";
    }
}

std::string refusal_text(Code code) {
    switch (code) {
        case Code::full:
            return "it has reached its limit of streams; raise its --max-streams, or start another "
                   "provider";
        case Code::draining:
            return "it is draining; start another provider";
        case Code::server_busy:
            return "its server is too busy to accept the connection; see its log";
        default:
            return "its server accepts no connections; its standard error says why";
    }
}

Ending Ending::by_refusal(const ph_refusal& refusal) {
    return {Code::silent, refusal_text(refusal.error), refusal.kind == PH_REFUSAL_BARRED};
}

Ending Ending::by_silence(const std::optional<ph_refusal>& refusal) {
    if (!refusal) {
        return {Code::silent, "it is unresponsive; check its host, the network and the routers"};
    }
    if (refusal->kind == PH_REFUSAL_AWAY) {
        return {Code::silent,
                "its router cannot be reached; start that router, or give it a second --router"};
    }
    return by_refusal(*refusal);
}

Ending Ending::by_wrong_key() {
    return {Code::wrong_key,
            "its TLS key does not match its id; check who has registered that id",
            true};
}

Ending Ending::by_unfinished_handshake() {
    return {Code::silent,
            "it has not finished the handshake; check that it still runs, and that its "
            "posthaste-link is up to date"};
}

}  // namespace posthaste::link
