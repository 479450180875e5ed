// SPDX-License-Identifier: BSD-3-Clause
// Protocol of the admin socket, shared by the router and its client. Header only.
//
// A Unix stream socket carries one JSON object per line in each direction, UTF-8, answers in the
// order of the requests; a client may send several requests without waiting.
//
//   request  {"command": ["show", "agents"], "arguments": {"limit": 10}, "id": 7}
//   answer   {"id": 7, "ok": true, "data": ...}
//   or       {"id": 7, "ok": false, "error": {"code": "usage", "message": "...", "details": []}}
//
// A command that has several answers, as `events` does, marks all but the last with "more": true;
// one without end is ended by the next request, or by closing the connection. While a command takes
// time, requests behind it wait.
//
// `patience_ms`, optional, is how long the client waits for the answer; without it 5000 is assumed.
// A command that takes longer then answers what has become of it so far.
//
// With `"long_text": true`, the client takes an answer with a `text` of up to kLongTextBytesMax.
//
// `command` may hold the whole line as words, parameters and options included, as a person types
// it: ["agent", "add", UUID, "--port", "edge0"]. Programs may name them in `arguments` instead, by
// the names the tree gives. `id` is optional, a string or an integer, and comes back as it was.
// `details` is there only if not empty. The command "tree" gives the grammar with the names of
// ports, routers and policies, for completion. A line that is no request gets an error without id.
#pragma once

#include <cstddef>
#include <nlohmann/json.hpp>
#include <string>
#include <string_view>

namespace posthaste::controlplane {

// Keeps keys in the order in which they were set, so that operators see the important ones
// first.
using Json = nlohmann::ordered_json;

inline constexpr std::string_view kDefaultSocket = "/run/posthaste/posthaste.sock";
inline constexpr std::string_view kSocketVariable = "POSTHASTE_SOCKET";

// Longest request line, without its newline. A longer line gets an error and the connection is
// closed, because the start of the next request cannot be found.
inline constexpr std::size_t kRequestBytesMax = 64 * 1024;
// Longest answer line. A command with a longer answer returns pages, or the error too_large.
inline constexpr std::size_t kAnswerBytesMax = 4 * 1024 * 1024;
inline constexpr std::size_t kLongTextBytesMax = 256 * 1024 * 1024;

// Longest payload for a test of policies. As hexadecimal digits it must fit into a request.
inline constexpr std::size_t kPayloadBytesMax = 32'000;

inline constexpr unsigned kPageDefault = 100;  // rows of a paged command
inline constexpr unsigned kPageMax = 1'000;    // rows of one answer; `next` leads to the others

// Longest time until the answer of a command, except for reloads and for commands with endless
// answers.
inline constexpr int kOngoingMsMax = 30'000;

inline constexpr unsigned kPatienceMsMax = 3'600'000;

// Codes of errors. Programs use the code; the message is for people.
namespace code {
inline constexpr std::string_view bad_request = "bad_request";  // the line is no request
inline constexpr std::string_view usage = "usage";              // no such command or argument
inline constexpr std::string_view not_found = "not_found";      // no object of that name
inline constexpr std::string_view conflict =
    "conflict";                                         // it exists, or cannot be changed this way
inline constexpr std::string_view full = "full";        // a table has no room
inline constexpr std::string_view refused = "refused";  // not possible now, or only by a restart
inline constexpr std::string_view bad_config = "bad_config";      // reload: the file has errors
inline constexpr std::string_view stale_cursor = "stale_cursor";  // --after: start again
inline constexpr std::string_view too_large = "too_large";        // answer above kAnswerBytesMax
inline constexpr std::string_view busy = "busy";                  // too many connections
inline constexpr std::string_view failed = "failed";              // any other error
}  // namespace code

// One line to send, with its newline. Invalid UTF-8 becomes U+FFFD.
[[nodiscard]] inline std::string to_line(const Json& value) {
    std::string line = value.dump(-1, ' ', false, Json::error_handler_t::replace);
    line.push_back('\n');
    return line;
}

}  // namespace posthaste::controlplane
