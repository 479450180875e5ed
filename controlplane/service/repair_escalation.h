// SPDX-License-Identifier: BSD-3-Clause
// Chooses how to repair a NIC with a hung queue, starting with the safest method. One object covers
// a single NIC or all members of a bond. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace posthaste::controlplane {

enum class NicRepair : std::uint8_t {
    restart,  // stop and start
    reset,
    exclude,  // from its bond
};

class RepairEscalation {
  public:
    // A repair has succeeded once the NIC has been in use this long without a hang.
    static constexpr unsigned kProbationSeconds = 600;

    struct Suspect {
        std::size_t nic = 0;
        bool has_spare = false;  // another member of the bond is usable
        bool is_guess = false;   // the hung queue may belong to another member
    };

    struct Step {
        NicRepair repair = NicRepair::restart;
        std::optional<std::size_t> readmit;  // a member whose exclusion did not help
    };

    explicit RepairEscalation(std::size_t nics) : nics_(nics) {}

    // Call it once per second for each NIC. `is_hung` applies to the whole bond.
    void observe(std::size_t nic, bool is_in_use, bool is_hung) noexcept;
    [[nodiscard]] Step next(const Suspect& suspect) noexcept;

  private:
    struct History {
        unsigned repairs = 0;
        unsigned healthy_s = 0;
    };

    std::vector<History> nics_;
    std::optional<std::size_t> guessed_;  // excluded, but not yet known to be the faulty member
};

}  // namespace posthaste::controlplane
