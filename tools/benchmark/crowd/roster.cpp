// SPDX-License-Identifier: BSD-3-Clause
#include "tools/benchmark/crowd/roster.h"

#include <utility>

#include "routing/base/mix.h"
#include "routing/capability/capability_name.h"
#include "routing/frame/outer_layout.h"

namespace posthaste::tools::crowd {

namespace {

constexpr unsigned kNames = 1'000;
constexpr unsigned kListLength = 4;
constexpr unsigned kNamesOfPlace = kNames / kListLength;

}  // namespace

const std::map<std::string, Lists>& lists_by_name() {
    static const std::map<std::string, Lists> kinds = {{"different", Lists::different},
                                                       {"thousand", Lists::thousand},
                                                       {"one-name", Lists::one_name},
                                                       {"none", Lists::none}};
    return kinds;
}

Roster::Roster(RosterOptions options)
    : options_(std::move(options)), keys_(options_.seed, options_.agents) {
    for (unsigned number = 0; number < kNames; ++number) {
        const std::string text = "skill/" + std::to_string(kNames + number);
        names_.push_back({text, routing::capability_id(text)});
    }
}

routing::AgentId Roster::id(std::uint32_t agent, std::uint32_t life) const {
    if (options_.key_ids) {
        return routing::key_id(routing::fingerprint_of(keys_.public_key(agent)));
    }
    const std::uint64_t first = routing::mix((std::uint64_t{life} << 32 | agent) + 1);
    routing::AgentId made;
    routing::outer::store(made.bytes.data(), first);
    routing::outer::store(made.bytes.data() + 8, routing::mix(first + options_.seed));
    made.bytes[6] = 0x40 | (made.bytes[6] & 0x0f);  // a UUID of version 4
    made.bytes[8] = 0x80 | (made.bytes[8] & 0x3f);
    return made;
}

std::string Roster::name(std::uint32_t agent) {
    return "agent-" + std::to_string(agent);
}

unsigned Roster::capabilities() const {
    if (options_.lists == Lists::none) {
        return 0;
    }
    return options_.lists == Lists::one_name ? 1 : kListLength;
}

// Each place of a list has its own quarter of the names, so no list has a name twice.
const Capability& Roster::capability(std::uint32_t agent, unsigned place) const {
    if (options_.lists == Lists::one_name) {
        return names_.front();
    }
    const unsigned list = agent % kNames;
    const std::uint64_t choice =
        options_.lists == Lists::thousand
            ? list + place * (list / kNamesOfPlace)
            : routing::mix(std::uint64_t{options_.seed} << 40 | std::uint64_t{agent} << 2 | place);
    return names_[place * kNamesOfPlace + choice % kNamesOfPlace];
}

}  // namespace posthaste::tools::crowd
