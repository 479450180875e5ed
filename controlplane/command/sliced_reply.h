// SPDX-License-Identifier: BSD-3-Clause
// Answers that take more than a millisecond to make. The control thread makes one slice in each
// turn, and the caller gets one answer. Control thread only.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>

#include "controlplane/command/streaming_reply.h"

namespace posthaste::controlplane {

// The most that one slice makes or examines.
inline constexpr unsigned kRowsPerSlice = 100;
inline constexpr std::size_t kBucketsPerSlice = 2'048;
// A page ends after so many buckets, also if it has few rows.
inline constexpr std::size_t kBucketsPerPage = 100'000;

// Does one slice; nullopt: there is more to do. Tables may change between two calls.
using Slice = std::function<std::optional<Outcome>()>;

// Does the first slice at once. If that is the last, the reply has the outcome.
[[nodiscard]] Reply in_slices(Slice slice);

// Joins short pages to the page that was asked for. `fetch` returns {NAME: rows, next, ...}, and
// examines at most kBucketsPerSlice entries.
[[nodiscard]] Reply page_in_slices(const Page& page,
                                   std::string name,
                                   std::function<Outcome(const Page&)> fetch,
                                   std::size_t buckets_max = kBucketsPerPage);

// An array with the rows of items that keep their index. `add` appends the rows of one item.
// False: there is no item with this index or a higher one.
[[nodiscard]] Slice rows_in_slices(std::function<bool(std::size_t index, Json& rows)> add);

}  // namespace posthaste::controlplane
