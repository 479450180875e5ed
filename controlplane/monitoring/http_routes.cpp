// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/http_routes.h"

#include "controlplane/config/endpoint_text.h"
#include "controlplane/monitoring/open_metrics.h"
#include "controlplane/monitoring/page_files.h"

namespace posthaste::controlplane {

namespace {

HttpResponse no_answer() {
    return {503, "the control thread is not responding\n"};
}

// A web site can let its own name resolve to 127.0.0.1, and then read this server through the
// operator's browser (DNS rebinding). Such requests have that name as their host.
bool is_local_host(const std::string& host) {
    return host.empty() || host == "localhost" || host.starts_with("localhost:") ||
           endpoint_from_text(host).has_value();
}

HttpResponse probe_response(const std::optional<Outcome>& outcome) {
    if (!outcome) {
        return no_answer();
    }
    return outcome->has_value() ? HttpResponse{200, "ok\n"}
                                : HttpResponse{503, outcome->error().message + '\n'};
}

HttpResponse command_response(const std::optional<Outcome>& outcome) {
    constexpr const char* kJson = "application/json";
    if (!outcome) {
        return no_answer();
    }
    if (outcome->has_value()) {
        return {200, to_line(**outcome), kJson};
    }
    const OperationError& error = outcome->error();
    const unsigned status = error.code == code::usage       ? 400
                            : error.code == code::not_found ? 404
                                                            : 409;
    return {
        status, to_line({{"error", {{"code", error.code}, {"message", error.message}}}}), kJson};
}

HttpResponse metrics_response(std::span<const Metric> table,
                              const Json& snapshot,
                              const std::string& accept) {
    const auto names = [&accept](const char* type) {
        return accept.find(type) != std::string::npos;
    };
    if (names("text/plain") && !names("application/openmetrics-text")) {
        return {
            200, to_prometheus_text(table, snapshot), "text/plain; version=0.0.4; charset=utf-8"};
    }
    return {200,
            to_open_metrics(table, snapshot),
            "application/openmetrics-text; version=1.0.0; charset=utf-8"};
}

// "capability/vision/ocr" is `show capability vision/ocr`.
std::vector<std::string> show_words(const std::string& rest) {
    const std::size_t slash = rest.find('/');
    std::vector<std::string> words{"show", rest.substr(0, slash)};
    if (slash != std::string::npos && slash + 1 < rest.size()) {
        words.push_back(rest.substr(slash + 1));
    }
    return words;
}

}  // namespace

HttpResponse route_request(const HttpBackend& backend, const HttpRequest& request) {
    constexpr std::string_view kShow = "/show/";
    const std::string& path = request.path;
    if (backend.on_loopback && !is_local_host(request.host)) {
        return {403, "on loopback, the host of a request must be localhost or an IP address\n"};
    }
    for (const PageFile& file : page_files()) {
        if (path == file.path) {
            return {200, std::string(file.text), file.type};
        }
    }
    if (path == "/livez") {
        return probe_response(backend.liveness());
    }
    if (path == "/readyz") {
        return probe_response(backend.readiness());
    }
    if (path == "/metrics") {
        const std::optional<Outcome> snapshot = backend.snapshot();
        return snapshot ? metrics_response(backend.metrics, snapshot->value(), request.accept)
                        : no_answer();
    }
    if (path == "/check") {
        return command_response(backend.command({"check"}, request.query));
    }
    if (path.starts_with(kShow)) {
        return command_response(
            backend.command(show_words(path.substr(kShow.size())), request.query));
    }
    return {404, "no such path; there are /, /metrics, /livez, /readyz, /check and /show/...\n"};
}

}  // namespace posthaste::controlplane
