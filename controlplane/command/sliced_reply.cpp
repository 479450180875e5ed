// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/command/sliced_reply.h"

#include <algorithm>
#include <memory>
#include <utility>

namespace posthaste::controlplane {

namespace {

class SlicedReply final : public StreamingReply {
  public:
    explicit SlicedReply(Slice slice) : slice_(std::move(slice)) {}

    [[nodiscard]] std::optional<Answer> next() override {
        std::optional<Outcome> outcome = slice_();
        return outcome ? std::optional(Answer{std::move(*outcome)}) : std::nullopt;
    }

    [[nodiscard]] bool is_endless() const override { return false; }

    [[nodiscard]] bool has_work() const override { return true; }

  private:
    Slice slice_;
};

struct PageJoiner {
    Page wanted;  // its cursor moves on
    std::string name;
    std::function<Outcome(const Page&)> fetch;
    std::size_t scans_left = 0;  // slices that end before they have their rows
    Json joined = nullptr;

    std::optional<Outcome> operator()() {
        const std::size_t held = joined.is_null() ? 0 : joined[name].size();
        const std::size_t room = wanted.limit - held;
        Page part = wanted;
        part.limit = static_cast<unsigned>(std::min<std::size_t>(room, kRowsPerSlice));
        Outcome found = fetch(part);
        if (!found.has_value()) {
            // The next request gets this error, with the cursor of the rows so far.
            return joined.is_null() ? std::move(found) : Outcome(std::move(joined));
        }
        const std::size_t more = (*found)[name].size();
        if (held > 0 && more > room) {
            return std::move(joined);  // the bucket belongs to the next page
        }
        add(std::move(*found));
        scans_left -= more < part.limit ? 1 : 0;
        if (more >= room || scans_left == 0 || joined["next"].is_null()) {
            return std::move(joined);
        }
        wanted.after = joined["next"].get<std::string>();
        return std::nullopt;
    }

    // All but the rows come from the latest part.
    void add(Json part) {
        if (!joined.is_null()) {
            Json& rows = joined[name];
            for (Json& row : part[name]) {
                rows.push_back(std::move(row));
            }
            part[name] = std::move(rows);
        }
        joined = std::move(part);
    }
};

}  // namespace

Reply in_slices(Slice slice) {
    if (std::optional<Outcome> outcome = slice()) {
        return {std::move(*outcome)};
    }
    return {.ongoing = std::make_unique<SlicedReply>(std::move(slice))};
}

Reply page_in_slices(const Page& page,
                     std::string name,
                     std::function<Outcome(const Page&)> fetch,
                     std::size_t buckets_max) {
    // A part of a hash table has whole buckets, so it may lack a few rows without a long scan.
    const std::size_t scans =
        (buckets_max + kBucketsPerSlice - 1) / kBucketsPerSlice + page.limit / kRowsPerSlice + 1;
    return in_slices(PageJoiner{page, std::move(name), std::move(fetch), scans});
}

Slice rows_in_slices(std::function<bool(std::size_t, Json&)> add) {
    return [add = std::move(add),
            index = std::size_t{0},
            rows = Json::array()]() mutable -> std::optional<Outcome> {
        // Such rows have twice the columns of those of a page.
        for (const std::size_t end = rows.size() + kRowsPerSlice / 2; rows.size() < end; ++index) {
            if (!add(index, rows)) {
                return std::move(rows);
            }
        }
        return std::nullopt;
    };
}

}  // namespace posthaste::controlplane
