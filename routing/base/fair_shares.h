// SPDX-License-Identifier: BSD-3-Clause
// FairShares: how many places of a table each of its users has taken, and whether one of them may
// take more.
//
// A part of the table is a reserve, in which all users have equal parts. A user may take any free
// place, as long as the unused parts of the others stay free. So one busy user gets nearly the
// whole table, and a later one still finds its part. A single user gets all. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace posthaste::routing {

struct ShareLimits {
    std::uint64_t places = 0;
    unsigned users = 1;
    unsigned reserve_percent = 0;

    friend bool operator==(const ShareLimits&, const ShareLimits&) = default;
};

class FairShares {
  public:
    FairShares() = default;

    explicit FairShares(const ShareLimits& limits) { set_limits(limits); }

    // What is taken stays taken.
    void set_limits(const ShareLimits& limits) noexcept {
        places_ = limits.places;
        others_ = limits.users == 0 ? 0 : limits.users - 1;
        part_ = others_ == 0 ? 0 : limits.places * limits.reserve_percent / 100 / limits.users;
        // A small table has parts too, unless they would be most of it.
        if (part_ == 0 && others_ > 0 && limits.reserve_percent > 0 &&
            limits.places >= kSmallest * limits.users) {
            part_ = 1;
        }
        in_parts_ = 0;
        for (std::size_t user = 0; user < taken_.size(); ++user) {
            in_parts_ += in_part(user);
        }
    }

    void add(std::size_t user, std::uint64_t count = 1) {
        if (user >= taken_.size()) {
            taken_.resize(user + 1);
        }
        set_taken(user, taken_[user] + count);
    }

    // The user has taken at least that many.
    void remove(std::size_t user, std::uint64_t count = 1) noexcept {
        if (count > 0) {
            set_taken(user, taken_[user] - count);
        }
    }

    // `all`: places taken by all users, and by anything else.
    [[nodiscard]] bool may_add(std::size_t user,
                               std::uint64_t count,
                               std::uint64_t all) const noexcept {
        return count <= room_for(user, all);
    }

    // The places that the user may still take.
    [[nodiscard]] std::uint64_t room_for(std::size_t user, std::uint64_t all) const noexcept {
        const std::uint64_t free = places_ - std::min(places_, all);
        const std::uint64_t parts = part_ * others_;
        const std::uint64_t owed = parts - std::min(parts, in_parts_ - in_part(user));
        // Places that nobody's share limits may have been taken out of the reserve.
        const std::uint64_t own = part_ - in_part(user);
        return std::max(free - std::min(free, owed), std::min(free, own));
    }

    [[nodiscard]] std::uint64_t taken_by(std::size_t user) const noexcept {
        return user < taken_.size() ? taken_[user] : 0;
    }

    // The places to which each user is entitled.
    [[nodiscard]] std::uint64_t part() const noexcept { return part_; }

    // What the users together have not taken of their parts.
    [[nodiscard]] std::uint64_t unused_parts() const noexcept {
        const std::uint64_t parts = part_ * (others_ + 1);
        return parts - std::min(parts, in_parts_);
    }

    [[nodiscard]] std::uint64_t places() const noexcept { return places_; }

  private:
    static constexpr std::uint64_t kSmallest = 8;  // places for each user

    // The places of its part that the user has taken.
    [[nodiscard]] std::uint64_t in_part(std::size_t user) const noexcept {
        return std::min(part_, taken_by(user));
    }

    void set_taken(std::size_t user, std::uint64_t count) noexcept {
        in_parts_ -= in_part(user);
        taken_[user] = count;
        in_parts_ += in_part(user);
    }

    std::uint64_t places_ = 0;
    std::uint64_t part_ = 0;
    std::uint64_t others_ = 0;
    std::uint64_t in_parts_ = 0;  // the sum of in_part()
    std::vector<std::uint64_t> taken_;
};

}  // namespace posthaste::routing
