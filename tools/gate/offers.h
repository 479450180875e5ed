// SPDX-License-Identifier: BSD-3-Clause
// Offers: the capabilities that the agents of one connection have asked to provide. Pure.
//
// A router may send to an offer before it acknowledges it, and after it is withdrawn. So an offer
// counts from its register until the connection ends.
#pragma once

#include <flat_set>

#include "tools/gate/frames.h"

namespace posthaste::gate {

class Offers {
  public:
    static constexpr std::size_t kNamesMax = 128;  // with more, any capability may be offered

    void add(FrameBytes register_frame);

    [[nodiscard]] bool may_include(const routing::AgentId& capability) const {
        return !is_complete_ || names_.contains(capability);
    }

  private:
    void add_name(FrameBytes name);

    std::flat_set<routing::AgentId> names_;
    bool is_complete_ = true;  // only the router knows which names a pattern matches
};

}  // namespace posthaste::gate
