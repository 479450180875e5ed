// SPDX-License-Identifier: BSD-3-Clause
// Shares: the places of one limit, and which address holds them. While there is room, an address
// may take any number. When there is none, the address that holds most gives way. Pure.
#pragma once

#include <list>
#include <map>
#include <set>

#include "tools/gate/addresses.h"

namespace posthaste::gate {

template <typename User>
class Shares {
  public:
    // Gives its place back when it is destroyed.
    class Place {
      public:
        Place(Shares& shares, const IpAddress& holder, User& user)
            : shares_(shares), users_(shares.users_.try_emplace(holder).first) {
            shares.sizes_.erase({users_->second.size(), holder});
            own_ = users_->second.insert(users_->second.end(), &user);
            shares.sizes_.emplace(users_->second.size(), holder);
            ++shares.taken_;
        }

        ~Place() {
            shares_.sizes_.erase({users_->second.size(), users_->first});
            users_->second.erase(own_);
            if (users_->second.empty()) {
                shares_.users_.erase(users_);
            } else {
                shares_.sizes_.emplace(users_->second.size(), users_->first);
            }
            --shares_.taken_;
        }

        Place(const Place&) = delete;
        Place& operator=(const Place&) = delete;

      private:
        Shares& shares_;
        typename std::map<IpAddress, std::list<User*>>::iterator users_;
        typename std::list<User*>::iterator own_;
    };

    explicit Shares(std::size_t places) : places_(places) {}

    [[nodiscard]] std::size_t places() const { return places_; }

    [[nodiscard]] std::size_t taken() const { return taken_; }

    [[nodiscard]] bool is_full() const { return taken_ >= places_; }

    [[nodiscard]] std::size_t held_by(const IpAddress& holder) const {
        const auto found = users_.find(holder);
        return found != users_.end() ? found->second.size() : 0;
    }

    // The users of the address that holds most, oldest first. A place must be taken.
    [[nodiscard]] const std::list<User*>& largest() const {
        return users_.at(sizes_.rbegin()->second);
    }

  private:
    std::size_t places_;
    std::size_t taken_ = 0;
    std::map<IpAddress, std::list<User*>> users_;
    std::set<std::pair<std::size_t, IpAddress>> sizes_;
};

}  // namespace posthaste::gate
