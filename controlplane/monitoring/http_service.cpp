// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/monitoring/http_service.h"

#include <utility>

#include "controlplane/cluster/address_check.h"
#include "controlplane/cluster/cluster_text.h"
#include "controlplane/process/log.h"

namespace posthaste::controlplane {

HttpService::HttpService(const HttpConfig& config,
                         AdminModule& admin,
                         MonitoringModule& monitoring,
                         dataplane::WakeEvent& wake)
    : is_default_(config.listen == HttpConfig{}.listen), calls_([&wake] { wake.wake(); }) {
    const auto question = [this, &monitoring](Outcome (MonitoringModule::*answer)()) {
        return [this, &monitoring, answer] {
            return calls_.call([&monitoring, answer] { return (monitoring.*answer)(); });
        };
    };
    backend_.snapshot = [this, &monitoring] {
        return call_in_slices([&monitoring] { return monitoring.snapshot(); });
    };
    backend_.liveness = question(&MonitoringModule::liveness);
    backend_.readiness = question(&MonitoringModule::readiness);
    backend_.command = [this, &admin](const auto& words, const auto& named) {
        return call_in_slices(
            [&admin, words, named] { return admin.execute(words, named, {.read_only = true}); });
    };
    backend_.allow_from = [this, &config] {
        // A call that has timed out may still run, so it shares the list.
        const auto networks = std::make_shared<std::vector<routing::Prefix>>();
        const auto copy = [networks, &config]() -> Outcome {
            *networks = config.allow_from;
            return Json();
        };
        return calls_.call(copy) ? std::optional(*networks) : std::nullopt;
    };
    backend_.metrics = monitoring.metrics();
    backend_.on_loopback = true;
    for (const SocketAddress& address : http_addresses(config)) {
        listeners_.push_back({address});
        backend_.on_loopback &= ip_of(address).is_loopback();
    }
}

std::optional<Outcome> HttpService::call_in_slices(std::function<Reply()> begin) {
    // A call that has timed out may still run, so it shares the flag.
    const auto done = std::make_shared<bool>(true);
    std::optional<Outcome> outcome = calls_.call([this, done, begin = std::move(begin)] {
        Reply reply = begin();
        *done = reply.ongoing == nullptr || !reply.ongoing->has_work();
        sliced_ = *done ? nullptr : std::move(reply.ongoing);
        return std::move(reply.outcome);
    });
    while (outcome.has_value() && !*done) {
        outcome = calls_.call([this, done]() -> Outcome {
            std::optional<StreamingReply::Answer> answer = sliced_->next();
            if (!answer.has_value()) {
                return Json();
            }
            *done = true;
            sliced_.reset();
            return std::move(answer->outcome);
        });
    }
    return outcome;
}

void HttpService::turn(std::uint64_t now_ms) {
    if (now_ms >= next_try_ms_) {
        next_try_ms_ = now_ms + 1'000;
        for (Listener& listener : listeners_) {
            if (listener.server == nullptr) {
                listen(listener);
            }
        }
    }
    calls_.serve();
}

void HttpService::listen(Listener& listener) {
    auto opened = HttpServer::open(listener.address, [this](const HttpRequest& request) {
        const std::lock_guard guard(one_request_);
        return route_request(backend_, request);
    });
    if (opened) {
        listener.server = std::move(*opened);
        log_notice("status page and metrics: http://" + text_of(listener.address) + "/");
    } else if (!std::exchange(listener.has_failed, true)) {
        // Several routers on one machine have the same default.
        log_at(is_default_ ? LogLevel::notice : LogLevel::warning,
               {},
               "no status page and no metrics: " + opened.error() +
                   "; the router keeps retrying; free the address or change [http] listen");
    }
}

}  // namespace posthaste::controlplane
