// SPDX-License-Identifier: BSD-3-Clause
// GrowingMap: like std::unordered_map, but it never rehashes all its elements at once. Owned by one
// thread.
//
// Elements stay at their addresses. An insertion invalidates iterators. The buckets that the
// interface shows change only when their number doubles, and elements then move only to higher
// ones. So a walk by buckets may pause between two of them, and misses no element that stays.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <span>
#include <type_traits>
#include <utility>

#include "routing/base/check.h"
#include "routing/base/linear_buckets.h"
#include "routing/base/prefetch.h"

namespace posthaste::routing {

template <typename Key, typename Value, typename Hash>
class GrowingMap {
    struct Node {
        Node* next;
        std::pair<const Key, Value> element;
    };

  public:
    template <bool kConst>
    class Iterator {
      public:
        using iterator_category = std::forward_iterator_tag;
        using value_type = std::pair<const Key, Value>;
        using difference_type = std::ptrdiff_t;
        using reference = std::conditional_t<kConst, const value_type&, value_type&>;
        using pointer = std::remove_reference_t<reference>*;

        Iterator() = default;

        reference operator*() const noexcept { return node_->element; }

        pointer operator->() const noexcept { return &node_->element; }

        Iterator& operator++() noexcept {
            node_ = node_->next;
            skip_empty();
            return *this;
        }

        Iterator operator++(int) noexcept {
            const Iterator before = *this;
            ++*this;
            return before;
        }

        friend bool operator==(const Iterator& a, const Iterator& b) noexcept {
            return a.node_ == b.node_;
        }

      private:
        friend class GrowingMap;

        // Goes on with every `step`th bucket.
        Iterator(const LinearBuckets<Node*>& buckets,
                 std::uint32_t bucket,
                 std::uint32_t step,
                 Node* node) noexcept
            : buckets_(&buckets), node_(node), bucket_(bucket), step_(step) {}

        Iterator& skip_empty() noexcept {
            while (node_ == nullptr && buckets_->size() - bucket_ > step_) {
                bucket_ += step_;
                node_ = (*buckets_)[bucket_];
            }
            return *this;
        }

        const LinearBuckets<Node*>* buckets_ = nullptr;
        Node* node_ = nullptr;
        std::uint32_t bucket_ = 0;
        std::uint32_t step_ = 1;
    };

    using iterator = Iterator<false>;
    using const_iterator = Iterator<true>;

    // A page of a command has whole buckets. So even a small table has enough to keep them short.
    static constexpr std::uint32_t kBucketsMin = 256;

    explicit GrowingMap(const Hash& hash) : hash_(hash) {
        while (buckets_.size() < kBucketsMin) {
            static_cast<void>(buckets_.split());
        }
    }

    ~GrowingMap() {
        for (std::uint32_t bucket = 0; bucket < buckets_.size(); ++bucket) {
            for (Node* node = buckets_[bucket]; node != nullptr;) {
                delete std::exchange(node, node->next);
            }
        }
    }

    GrowingMap(const GrowingMap&) = delete;
    GrowingMap& operator=(const GrowingMap&) = delete;

    [[nodiscard]] std::size_t size() const noexcept { return size_; }

    [[nodiscard]] bool empty() const noexcept { return size_ == 0; }

    [[nodiscard]] iterator begin() noexcept { return from<false>(0, 1); }

    [[nodiscard]] const_iterator begin() const noexcept { return from<true>(0, 1); }

    [[nodiscard]] iterator end() noexcept { return {}; }

    [[nodiscard]] const_iterator end() const noexcept { return {}; }

    [[nodiscard]] iterator find(const Key& key) noexcept { return locate<false>(key); }

    [[nodiscard]] const_iterator find(const Key& key) const noexcept { return locate<true>(key); }

    [[nodiscard]] bool contains(const Key& key) const noexcept {
        return !empty() && find(key) != end();
    }

    [[nodiscard]] const Value& at(const Key& key) const {
        const const_iterator found = find(key);
        CHECK(found != end());
        return found->second;
    }

    // Fetches the elements of these keys into the processor's cache, side by side.
    void prefetch(std::span<const Key* const> keys) const noexcept {
        constexpr std::size_t kLineBytes = 64;
        constexpr std::size_t kKeysMax = 32;
        keys = keys.first(std::min(keys.size(), kKeysMax));
        std::array<Node* const*, kKeysMax> links{};
        for (std::size_t i = 0; i < keys.size(); ++i) {
            links[i] = &buckets_.of(hash_(*keys[i]));
            prefetch_line(links[i]);
        }
        for (unsigned depth = 0; depth < 2; ++depth) {
            for (std::size_t i = 0; i < keys.size(); ++i) {
                const Node* node = *links[i];
                node = depth == 0 || node == nullptr     ? node
                       : node->element.first == *keys[i] ? nullptr
                                                         : node->next;
                for (std::size_t at = 0; node != nullptr && at < sizeof(Node); at += kLineBytes) {
                    prefetch_line(reinterpret_cast<const char*>(node) + at);
                }
            }
        }
    }

    Value& operator[](const Key& key) {
        if (const iterator found = find(key); found != end()) {
            return found->second;
        }
        if (++size_ > buckets_.size()) {
            for (Node* node = buckets_.split(); node != nullptr;) {
                link(std::exchange(node, node->next));
            }
        }
        Node* const added = new Node{nullptr, {key, Value{}}};
        link(added);
        return added->element.second;
    }

    void erase(iterator at) noexcept {
        Node** link_to = &buckets_.of(hash_(at->first));
        while (*link_to != at.node_) {
            link_to = &(*link_to)->next;
        }
        *link_to = at.node_->next;
        delete at.node_;
        --size_;
    }

    // A bucket has one to two elements on average, unless many were erased.
    [[nodiscard]] std::size_t bucket_count() const noexcept { return buckets_.round(); }

    [[nodiscard]] const_iterator begin(std::size_t bucket) const noexcept {
        return from<true>(static_cast<std::uint32_t>(bucket), buckets_.round());
    }

    [[nodiscard]] const_iterator end(std::size_t /*bucket*/) const noexcept { return {}; }

    [[nodiscard]] std::size_t bucket_size(std::size_t bucket) const noexcept {
        return static_cast<std::size_t>(std::distance(begin(bucket), end(bucket)));
    }

  private:
    template <bool kConst>
    [[nodiscard]] Iterator<kConst> from(std::uint32_t bucket, std::uint32_t step) const noexcept {
        return Iterator<kConst>(buckets_, bucket, step, buckets_[bucket]).skip_empty();
    }

    template <bool kConst>
    [[nodiscard]] Iterator<kConst> locate(const Key& key) const noexcept {
        const std::uint32_t bucket = buckets_.number_of(hash_(key));
        Node* node = buckets_[bucket];
        while (node != nullptr && node->element.first != key) {
            node = node->next;
        }
        return {buckets_, bucket, 1, node};
    }

    void link(Node* node) noexcept {
        node->next = std::exchange(buckets_.of(hash_(node->element.first)), node);
    }

    Hash hash_;
    LinearBuckets<Node*> buckets_;
    std::size_t size_ = 0;
};

}  // namespace posthaste::routing
