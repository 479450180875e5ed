// SPDX-License-Identifier: BSD-3-Clause
// The arrivals and service times of slow requests. The seeds are fixed, so every system gets the
// same ones.
#pragma once

#include <algorithm>
#include <random>
#include <vector>

#include "tools/benchmark/messages/contents.h"

namespace message_load {

// Log-normal, from a tenth of the median to ten times the median. The mean is 1.48 medians.
inline std::int64_t service_ns(const Settings& settings, Contents::Number number) {
    if (settings.work_ms == 0) {
        return 0;
    }
    std::mt19937_64 random(number);
    const double factor = std::clamp(std::lognormal_distribution(0.0, 0.9)(random), 0.1, 10.0);
    return static_cast<std::int64_t>(factor * static_cast<double>(ns_of(settings.work_ms)));
}

// Occupies the calling thread for the service time of the request.
inline void simulate_work(const Settings& settings, Bytes request) {
    if (settings.work_ms != 0) {
        await_readable(kNoDescriptor, now_ns() + service_ns(settings, Contents::head_of(request)));
    }
}

// Poisson arrivals, in nanoseconds since the sender began.
inline std::vector<std::int64_t> poisson_arrivals(std::size_t count, std::size_t rate) {
    std::mt19937_64 random(rate);
    std::uniform_int_distribution<std::int64_t> time(0, ns_of(count * 1'000 / rate));
    std::vector<std::int64_t> arrivals(count);
    std::generate(arrivals.begin(), arrivals.end(), [&] { return time(random); });
    std::sort(arrivals.begin(), arrivals.end());
    return arrivals;
}

}  // namespace message_load
