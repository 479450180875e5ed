// SPDX-License-Identifier: BSD-3-Clause
#include "tools/gate/offers.h"

#include "routing/capability/capability_name.h"

namespace posthaste::gate {

using routing::Tlv;

void Offers::add(FrameBytes register_frame) {
    constexpr Tlv kAnnouncedOffers{71};  // they stay in effect until later frames name them
    constexpr std::size_t kPriorityAndWeightBytes = 4;
    routing::TlvReader tlvs(register_frame.subspan(header_of(register_frame).header_bytes()));
    while (is_complete_ && tlvs.next()) {
        const Tlv type{tlvs.type()};
        if (type == Tlv::capability_name) {
            add_name(tlvs.value());
        } else if (type == Tlv::capability && tlvs.value().size() > kPriorityAndWeightBytes) {
            add_name(tlvs.value().subspan(kPriorityAndWeightBytes));
        } else if (type == Tlv::pattern || type == kAnnouncedOffers) {
            is_complete_ = false;
        }
    }
}

void Offers::add_name(FrameBytes name) {
    names_.insert(
        routing::capability_id({reinterpret_cast<const char*>(name.data()), name.size()}));
    is_complete_ = names_.size() <= kNamesMax;
}

}  // namespace posthaste::gate
