// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/http_routes.h"

#include "controlplane/monitoring/http_access.h"
#include "controlplane/monitoring/open_metrics.h"
#include "controlplane/monitoring/page_files.h"

namespace posthaste::controlplane {

namespace {

HttpResponse no_answer() {
    return {503, "the control thread is not responding\n"};
}

// nullopt: the client may read everything.
std::optional<HttpResponse> refusal_of(const HttpBackend& backend, const HttpRequest& request) {
    if (!refuse_http_client(request, {})) {
        return std::nullopt;  // without the control thread, which may hang
    }
    const auto allow_from = backend.allow_from();
    if (!allow_from) {
        return no_answer();
    }
    return refuse_http_client(request, *allow_from).transform([](const std::string& why) {
        return HttpResponse{403, why + '\n'};
    });
}

HttpResponse probe_response(const std::optional<Outcome>& outcome) {
    if (!outcome) {
        return no_answer();
    }
    return outcome->has_value() ? HttpResponse{200, "ok\n"}
                                : HttpResponse{503, outcome->error().message + '\n'};
}

// The text of a finding may quote addresses and settings. Its code is among the metrics anyway.
HttpResponse readiness_response(const HttpBackend& backend, const HttpRequest& request) {
    const std::optional<Outcome> outcome = backend.readiness();
    if (outcome && !outcome->has_value() && refusal_of(backend, request)) {
        return {503, "not ready: " + outcome->error().code + '\n'};
    }
    return probe_response(outcome);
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
                              std::string_view accept) {
    const auto names = [&accept](const char* type) { return accept.contains(type); };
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
    if (backend.on_loopback && may_be_rebound(request)) {
        return {403, "on loopback, the host of a request must be localhost or an IP address\n"};
    }
    if (path == "/livez") {
        return probe_response(backend.liveness());
    }
    if (path == "/readyz") {
        return readiness_response(backend, request);
    }
    if (path == "/metrics") {
        const std::optional<Outcome> snapshot = backend.snapshot();
        return snapshot
                   ? metrics_response(backend.metrics, snapshot->value(), request.header("accept"))
                   : no_answer();
    }
    if (std::optional<HttpResponse> refusal = refusal_of(backend, request)) {
        return std::move(*refusal);
    }
    for (const PageFile& file : page_files()) {
        if (path == file.path) {
            return {200, std::string(file.text), file.type};
        }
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
