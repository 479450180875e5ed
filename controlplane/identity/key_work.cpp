// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/identity/key_work.h"

#include <algorithm>
#include <utility>

#include "routing/base/check.h"

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kKeyTasksPerJob = 16;

}  // namespace

void KeyWork::share(routing::ShareLimits limits) noexcept {
    limits.places = kWaitingMax;
    ports_.set_limits(limits);
    requesters_.set_percent(limits.reserve_percent);
}

bool KeyWork::add(const ControlRequest& request,
                  bool verifies,
                  std::shared_ptr<const routing::KeyExchange> exchange) {
    const std::uint16_t port = request.from.port;
    if (cookies_.contains(request.cookie_serial)) {
        return true;
    }
    if (!requesters_.may_add(request.requester, ports_.room_for(port, waiting_.size()))) {
        return false;
    }
    auto task = std::make_shared<Task>();
    task->copy = {port, {request.frame.begin(), request.frame.end()}};
    task->request = {task->copy.frame, request.view, request.header, request.from};
    task->request.cookie_serial = request.cookie_serial;
    task->request.requester = request.requester;
    CHECK(task->request.read_proofs().has_value());
    task->verifies = verifies;
    task->exchange = std::move(exchange);
    ports_.add(port);
    requesters_.add(request.requester);
    cookies_.insert(request.cookie_serial);
    waiting_.push_back(std::move(task));
    return true;
}

void KeyWork::work_on(Task& task) {
    const ControlRequest& request = task.request;
    KeyResults& results = task.copy.results;
    if (task.verifies) {
        results.signature_holds = request.has_right_signature();
    }
    if (task.exchange != nullptr && results.signature_holds.value_or(true)) {
        results.secret = task.exchange->session_secret(request.key_share, request.header.source);
    }
}

void KeyWork::submit() {
    while (submitted_ < waiting_.size()) {
        const auto first = waiting_.begin() + static_cast<std::ptrdiff_t>(submitted_);
        const std::size_t count = std::min(kKeyTasksPerJob, waiting_.size() - submitted_);
        const std::vector tasks(first, first + static_cast<std::ptrdiff_t>(count));
        const bool taken = threads_.submit([tasks]() -> Builder::Completion {
            for (const auto& task : tasks) {
                work_on(*task);
            }
            return [tasks] {
                for (const auto& task : tasks) {
                    task->done = true;
                }
            };
        });
        if (!taken) {
            return;
        }
        submitted_ += count;
    }
}

std::optional<KeyWork::Request> KeyWork::take() {
    if (waiting_.empty() || !waiting_.front()->done) {
        return std::nullopt;
    }
    Request request = std::move(waiting_.front()->copy);
    cookies_.erase(waiting_.front()->request.cookie_serial);
    ports_.remove(request.port);
    requesters_.remove(waiting_.front()->request.requester);
    waiting_.pop_front();
    --submitted_;
    return request;
}

}  // namespace posthaste::controlplane
