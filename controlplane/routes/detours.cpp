// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/routes/detours.h"

#include <algorithm>

#include "routing/base/mix.h"

namespace posthaste::controlplane {

namespace {

bool may_relay(std::span<const RouterPaths> routers, std::uint16_t via) {
    return via < routers.size() && routers[via].may_relay;
}

bool is_steady(const RouterPaths& router) {
    return router.silence == Silence::none && !router.is_leaving;
}

}  // namespace

std::vector<Detours::Question> Detours::advance(std::span<const RouterPaths> routers,
                                                std::uint64_t now_ms) {
    std::erase_if(searches_, [routers](const auto& entry) {
        return entry.first >= routers.size() || routers[entry.first].silence == Silence::none ||
               routers[entry.first].label != entry.second.label;
    });
    std::vector<Question> questions;
    const std::size_t first = turn_;
    for (std::size_t i = 0; i < routers.size(); ++i) {
        const auto far = static_cast<std::uint16_t>((first + i) % routers.size());
        if (routers[far].silence == Silence::none) {
            continue;
        }
        const Search begun{.label = routers[far].label,
                           .next = routing::mix(seed_ + far) % routers.size(),
                           .eager_until_ms = now_ms + kEagerMs};
        Search& search = searches_.try_emplace(far, begun).first->second;
        choose(search, routers[far].silence, routers, now_ms);
        if (search.due_ms <= now_ms && questions.size() + kAskedAtOnce < kQuestionsMax) {
            ask(search, far, routers, questions);
            const bool is_eager = search.in_use || now_ms < search.eager_until_ms;
            search.due_ms = now_ms + (is_eager ? kAskMs : kAskSeldomMs);
            turn_ = static_cast<std::uint16_t>(far + 1);
        }
    }
    return questions;
}

// A detour stays with its router in between while that is steady, so that messages keep their
// order.
void Detours::choose(Search& search,
                     Silence silence,
                     std::span<const RouterPaths> routers,
                     std::uint64_t now_ms) {
    if (search.in_use && !may_relay(routers, search.in_use->via)) {
        search.in_use.reset();
    }
    std::erase_if(search.offers, [&](const Offer& offer) {
        return !may_relay(routers, offer.detour.via) || now_ms - offer.made_ms > kOfferMs;
    });
    for (const Offer& offer : search.offers) {
        const bool is_better = !search.in_use || (!is_steady(routers[search.in_use->via]) &&
                                                  is_steady(routers[offer.detour.via]));
        if (silence == Silence::lasting && offer.has_changed && is_better) {
            search.in_use = offer.detour;
        }
    }
    if (search.in_use) {
        const std::uint16_t via = search.in_use->via;
        std::erase_if(search.offers, [&](const Offer& offer) {
            return offer.detour.via == via || is_steady(routers[via]);
        });
    }
}

void Detours::ask(Search& search,
                  std::uint16_t far,
                  std::span<const RouterPaths> routers,
                  std::vector<Question>& questions) {
    const std::size_t first = questions.size();
    if (search.in_use) {
        questions.push_back({search.in_use->via, far});
        if (is_steady(routers[search.in_use->via])) {
            return;
        }
    }
    for (const Offer& offer : search.offers) {
        questions.push_back({offer.detour.via, far});
    }
    for (std::size_t i = 0; i < routers.size() && questions.size() - first < kAskedAtOnce; ++i) {
        const auto via = static_cast<std::uint16_t>(search.next++ % routers.size());
        const auto asked = std::span(questions).subspan(first);
        if (via != far && routers[via].may_relay &&
            std::ranges::find(asked, via, &Question::via) == asked.end()) {
            questions.push_back({via, far});
        }
    }
}

void Detours::take_answer(Question question,
                          const std::optional<routing::DetourOffer>& offer,
                          std::uint64_t now_ms) {
    const auto found = searches_.find(question.far);
    if (found == searches_.end()) {
        return;
    }
    Search& search = found->second;
    const bool is_in_use = search.in_use && search.in_use->via == question.via;
    const auto is_of_router = [&](const Offer& each) { return each.detour.via == question.via; };
    if (!offer) {
        std::erase_if(search.offers, is_of_router);
        if (is_in_use) {
            search.in_use.reset();
            search.due_ms = now_ms;
        }
        return;
    }
    search.eager_until_ms = now_ms + kEagerMs;
    search.due_ms = std::min(search.due_ms, now_ms + kAskMs);
    const Detour detour{question.via, offer->label, offer->bytes_max};
    const auto known = std::ranges::find_if(search.offers, is_of_router);
    if (is_in_use) {
        search.in_use = detour;
    } else if (known != search.offers.end()) {
        *known = {detour, offer->heard, known->has_changed || known->heard != offer->heard, now_ms};
    } else if (search.offers.size() < kAskedAtOnce) {
        search.offers.push_back({detour, offer->heard, false, now_ms});
    }
}

std::optional<Detour> Detours::detour_to(std::uint16_t router) const {
    const auto found = searches_.find(router);
    return found == searches_.end() ? std::nullopt : found->second.in_use;
}

bool Detours::is_heard_by_others(std::uint16_t router) const {
    const auto found = searches_.find(router);
    return found != searches_.end() &&
           (found->second.in_use || std::ranges::any_of(found->second.offers, &Offer::has_changed));
}

}  // namespace posthaste::controlplane
