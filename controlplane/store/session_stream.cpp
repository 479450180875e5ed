// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/store/session_stream.h"

#include <zlib.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <type_traits>
#include <utility>

#include "routing/base/prefetch.h"

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kBucketsPerWalk = 32;
constexpr std::size_t kBlockBytesMax = 64U << 20;  // far above what a writer makes

struct BlockHead {
    std::uint32_t bytes;
    std::uint32_t checksum;
};

// The fields of a session that have a fixed size. Port, name and offers follow.
struct FlatSession {
    routing::AgentId agent;
    std::array<std::uint8_t, 16> ip;
    std::array<std::uint8_t, 16> owner;
    std::uint64_t since;
    std::uint64_t tenant;
    std::uint64_t secret;
    std::uint32_t epoch;
    std::uint32_t moves;
    std::uint32_t lease_ms;
    std::uint16_t udp_port;
    std::uint16_t offers;
    std::array<std::uint8_t, 6> mac;
    routing::Family family;
    routing::AgentState state;
    std::uint8_t multi;
    std::uint8_t name_bytes;
    std::uint16_t port_bytes;
    std::uint32_t flags;  // 1: StoredAgent::keyless_extended, 2: is_stranger, 4: it subscribes
};

struct FlatOffer {
    std::uint32_t number;
    std::uint16_t priority;
    std::uint16_t weight;
};

struct FlatName {
    std::uint32_t number;
    std::uint16_t kind;
    std::uint16_t text_bytes;
};

struct FlatKey {
    std::array<std::uint8_t, 16> bytes;
    std::uint64_t last_message;
    std::uint32_t rules_version;
    std::uint16_t udp_port;
    std::uint16_t is_secret;
};

// In a handover, it may follow the offers of a session.
struct FlatLive {
    FlatKey key;
    std::uint64_t process;
    std::uint64_t admission_digest;
    std::uint32_t ip_hop_limit;
    std::uint8_t is_extended;
    std::uint8_t has_gate;
    std::uint8_t reports_outages;
    std::uint8_t is_drained;
};

FlatKey flatten(const routing::SessionKey& key) noexcept {
    return {key.bytes, key.last_message, key.rules_version, key.udp_port, key.is_secret};
}

FlatLive flatten(const LiveSession& live) noexcept {
    return {flatten(live.key),
            live.process,
            live.admission_digest,
            live.ip_hop_limit,
            live.is_extended,
            live.has_gate,
            live.reports_outages,
            live.is_drained};
}

LiveSession unflatten(const FlatLive& flat) noexcept {
    return {.key = {.bytes = flat.key.bytes,
                    .last_message = flat.key.last_message,
                    .rules_version = flat.key.rules_version,
                    .is_secret = flat.key.is_secret != 0,
                    .udp_port = flat.key.udp_port},
            .process = flat.process,
            .admission_digest = flat.admission_digest,
            .ip_hop_limit = static_cast<std::uint8_t>(flat.ip_hop_limit),
            .is_extended = flat.is_extended != 0,
            .has_gate = flat.has_gate != 0,
            .reports_outages = flat.reports_outages != 0,
            .is_drained = flat.is_drained != 0};
}

static_assert(sizeof(FlatLive) == 56 && std::has_unique_object_representations_v<FlatLive>);
static_assert(sizeof(FlatSession) == 104 && std::has_unique_object_representations_v<FlatSession>);

template <typename Value>
void append_flat(std::string& bytes, const Value& value) {
    bytes.append(reinterpret_cast<const char*>(&value), sizeof value);
}

// A record begins with 4 bytes: its kind in the lowest, and the size of its content above.
void begin_record(std::string& bytes, SessionItem item, std::size_t content) {
    append_flat(bytes, static_cast<std::uint32_t>(content << 8 | static_cast<std::size_t>(item)));
}

// These two remove what they read. False: there are too few bytes.
template <typename Value>
bool take_flat(std::string_view& bytes, Value& value) {
    if (bytes.size() < sizeof value) {
        return false;
    }
    std::memcpy(static_cast<void*>(&value), bytes.data(), sizeof value);
    bytes.remove_prefix(sizeof value);
    return true;
}

bool take_flat_text(std::string_view& bytes, std::size_t count, std::string& text) {
    if (bytes.size() < count) {
        return false;
    }
    text.assign(bytes.data(), count);
    bytes.remove_prefix(count);
    return true;
}

std::uint32_t block_checksum(std::string_view bytes) {
    return static_cast<std::uint32_t>(
        ::crc32_z(0, reinterpret_cast<const Bytef*>(bytes.data()), bytes.size()));
}

}  // namespace

// The records lie anywhere in memory, so all of a call are fetched side by side.
std::size_t walk_sessions(const routing::Rib& rib,
                          std::size_t bucket,
                          const std::function<void(const routing::AgentRecord&)>& take) {
    constexpr std::size_t kLineBytes = 64;
    const routing::Rib::Agents& agents = rib.agents();
    const std::size_t last = std::min(agents.bucket_count(), bucket + kBucketsPerWalk);
    for (std::size_t ahead = last; ahead < last + kBucketsPerWalk; ++ahead) {
        if (ahead < agents.bucket_count() && agents.begin(ahead) != agents.end(ahead)) {
            routing::prefetch_line(&agents.begin(ahead)->first);  // for the next call
        }
    }
    std::vector<const routing::AgentRecord*> found;
    found.reserve(2 * kBucketsPerWalk);
    for (; bucket < last; ++bucket) {
        for (auto at = agents.begin(bucket); at != agents.end(bucket); ++at) {
            const auto* const bytes = reinterpret_cast<const char*>(&at->second);
            for (std::size_t line = 0; line < sizeof at->second; line += kLineBytes) {
                routing::prefetch_line(bytes + line);
            }
            found.push_back(&at->second);
        }
    }
    for (const routing::AgentRecord* const session : found) {
        if (!session->offers.empty()) {
            routing::prefetch_line(session->offers.begin());
        }
    }
    for (const routing::AgentRecord* const session : found) {
        if (session->registration.origin == routing::Origin::registered) {
            take(*session);
        }
    }
    return bucket;
}

// The Rib may give a number to another name while the stream is written.
void SessionWriter::put_names(const routing::AgentRecord& session) {
    for (const routing::HeldOffer& offer : session.offers) {
        const routing::OfferNames::Name& name = rib_.names().at(offer.number);
        if (offer.number >= names_.size()) {
            names_.resize(offer.number + std::size_t{1});
        }
        if (names_[offer.number] == name.id) {
            continue;
        }
        names_[offer.number] = name.id;
        begin_record(records_, SessionItem::name, sizeof(FlatName) + name.text.size());
        append_flat(records_,
                    FlatName{offer.number,
                             static_cast<std::uint16_t>(name.kind),
                             static_cast<std::uint16_t>(name.text.size())});
        records_ += name.text;
    }
}

void SessionWriter::put(const routing::AgentRecord& session,
                        std::span<const SavedPort> ports,
                        const std::optional<LiveSession>& live) {
    put_names(session);
    const routing::Registration& held = session.registration;
    const std::string port = stored_port(ports[held.endpoint.port], held.endpoint);
    const std::string_view name = held.name;
    const std::size_t offers = session.offers.size();
    const bool subscribes = std::ranges::any_of(session.offers, [this](const auto& offer) {
        return rib_.names().at(offer.number).is_subscription;
    });
    begin_record(records_,
                 SessionItem::session,
                 sizeof(FlatSession) + port.size() + name.size() + offers * sizeof(FlatOffer) +
                     (live ? sizeof(FlatLive) : 0));
    append_flat(
        records_,
        FlatSession{.agent = held.agent,
                    .ip = held.endpoint.ip.bytes,
                    .owner = held.credentials.owner.bytes,
                    .since = held.since,
                    .tenant = held.credentials.tenant,
                    .secret = held.credentials.secret,
                    .epoch = held.epoch,
                    .moves = held.moves,
                    .lease_ms = held.lease_ms,
                    .udp_port = held.endpoint.udp_port,
                    .offers = static_cast<std::uint16_t>(offers),
                    .mac = held.endpoint.mac.bytes,
                    .family = held.endpoint.ip.family,
                    .state = held.state,
                    .multi = static_cast<std::uint8_t>(held.multi),
                    .name_bytes = static_cast<std::uint8_t>(name.size()),
                    .port_bytes = static_cast<std::uint16_t>(port.size()),
                    .flags = (held.is_extended && held.credentials.owner.is_none() ? 1U : 0U) |
                             (held.is_stranger ? 2U : 0U) | (subscribes ? 4U : 0U)});
    records_ += port;
    records_ += name;
    for (const routing::HeldOffer& offer : session.offers) {
        append_flat(records_, FlatOffer{offer.number, offer.priority, offer.weight});
    }
    if (live) {
        append_flat(records_, flatten(*live));
    }
}

void SessionWriter::put(const routing::AgentId& agent, const routing::SessionKey& key) {
    begin_record(records_, SessionItem::key, sizeof agent + sizeof(FlatKey));
    append_flat(records_, agent);
    append_flat(records_, flatten(key));
}

void SessionWriter::put(const routing::Bytes32& exchange_secret) {
    begin_record(records_, SessionItem::exchange_secret, sizeof exchange_secret);
    append_flat(records_, exchange_secret);
}

void SessionWriter::put(SessionItem item, const routing::AgentId& agent) {
    begin_record(records_, item, sizeof agent);
    append_flat(records_, agent);
}

void SessionWriter::put(const StoreMark& store) {
    const auto path_bytes = static_cast<std::uint32_t>(store.path.size());
    begin_record(
        records_, SessionItem::router, sizeof store.generation + sizeof path_bytes + path_bytes);
    append_flat(records_, store.generation);
    append_flat(records_, path_bytes);
    records_ += store.path;
}

void SessionWriter::put(SessionItem item) {
    begin_record(records_, item, 0);
}

std::string SessionWriter::take() {
    std::string bytes(std::exchange(begun_, true) ? std::string_view() : kSessionStreamStart);
    if (!records_.empty()) {
        bytes.reserve(bytes.size() + sizeof(BlockHead) + records_.size());
        append_flat(
            bytes,
            BlockHead{static_cast<std::uint32_t>(records_.size()), block_checksum(records_)});
        bytes += records_;
        records_.clear();
    }
    return bytes;
}

void SessionReader::add(std::string_view bytes) {
    bytes_.erase(0, std::exchange(at_, 0));
    bytes_ += bytes;
}

std::expected<bool, std::string> SessionReader::open_block() {
    std::string_view rest = std::string_view(bytes_).substr(at_);
    if (!begun_) {
        if (rest.size() < kSessionStreamStart.size()) {
            return false;
        }
        if (!rest.starts_with(kSessionStreamStart)) {
            return std::unexpected(
                std::string("the sessions have a format that this release does not know"));
        }
        begun_ = true;
        at_ += kSessionStreamStart.size();
        rest.remove_prefix(kSessionStreamStart.size());
    }
    BlockHead head{};
    if (!take_flat(rest, head) || (head.bytes <= kBlockBytesMax && rest.size() < head.bytes)) {
        return false;
    }
    if (head.bytes == 0 || head.bytes > kBlockBytesMax ||
        block_checksum(rest.substr(0, head.bytes)) != head.checksum) {
        return std::unexpected(std::string("a block of sessions has a wrong checksum"));
    }
    at_ += sizeof head;
    block_left_ = head.bytes;
    return true;
}

std::expected<std::optional<SessionItem>, std::string> SessionReader::next() {
    for (;;) {
        if (block_left_ == 0) {
            if (const auto opened = open_block(); !opened.value_or(false)) {
                return opened.transform([](bool) { return std::optional<SessionItem>(); });
            }
        }
        std::string_view rest = std::string_view(bytes_).substr(at_, block_left_);
        std::uint32_t head = 0;
        const bool whole = take_flat(rest, head) && rest.size() >= head >> 8;
        const auto item = static_cast<SessionItem>(head & 0xff);
        if (!whole || !read(item, rest.substr(0, head >> 8))) {
            return std::unexpected(std::string("a record of a session is not valid"));
        }
        at_ += sizeof head + (head >> 8);
        block_left_ -= sizeof head + (head >> 8);
        if (item > SessionItem::name && item <= SessionItem::keys_end) {
            return item;
        }
    }
}

bool SessionReader::read(SessionItem item, std::string_view content) {
    switch (item) {
        case SessionItem::name: {
            FlatName name{};
            if (!take_flat(content, name) ||
                name.kind > static_cast<std::uint16_t>(routing::OfferKind::regex)) {
                return false;
            }
            routing::Offer& offer = names_[name.number];
            offer.kind = static_cast<routing::OfferKind>(name.kind);
            return take_flat_text(content, name.text_bytes, offer.text);
        }
        case SessionItem::session:
            return read_session(content);
        case SessionItem::gone:
        case SessionItem::unsaved:
        case SessionItem::deferred:
            return take_flat(content, agent_.agent.bytes);
        case SessionItem::exchange_secret:
            return take_flat(content, exchange_secret_.emplace());
        case SessionItem::key: {
            FlatLive flat{};
            const bool is_whole =
                take_flat(content, agent_.agent.bytes) && take_flat(content, flat.key);
            live_ = unflatten(flat);
            return is_whole;
        }
        case SessionItem::router: {
            std::uint32_t path_bytes = 0;
            return take_flat(content, store_.generation) && take_flat(content, path_bytes) &&
                   take_flat_text(content, path_bytes, store_.path);
        }
        default:
            return true;
    }
}

// The Rib decides whether the agent may be attached.
bool SessionReader::read_session(std::string_view content) {
    FlatSession flat{};
    if (!take_flat(content, flat) || !take_flat_text(content, flat.port_bytes, agent_.port) ||
        !take_flat_text(content, flat.name_bytes, agent_.name) ||
        (flat.family != routing::Family::ipv4 && flat.family != routing::Family::ipv6)) {
        return false;
    }
    agent_.agent = flat.agent;
    agent_.ip = {flat.ip, flat.family};
    agent_.mac = {flat.mac};
    agent_.udp_port = flat.udp_port;
    agent_.state = flat.state;
    agent_.multi = flat.multi != 0;
    agent_.epoch = flat.epoch;
    agent_.moves = flat.moves;
    agent_.since = flat.since;
    agent_.lease_ms = flat.lease_ms;
    agent_.owner = {flat.owner};
    agent_.tenant = flat.tenant;
    agent_.secret = flat.secret;
    agent_.keyless_extended = (flat.flags & 1U) != 0;
    agent_.is_stranger = (flat.flags & 2U) != 0;
    agent_.offers.clear();
    agent_.offers.reserve(flat.offers);
    for (unsigned i = 0; i < flat.offers; ++i) {
        FlatOffer offer{};
        const auto name = take_flat(content, offer) ? names_.find(offer.number) : names_.end();
        if (name == names_.end()) {
            return false;
        }
        agent_.offers.push_back(
            {name->second.kind, offer.priority, offer.weight, name->second.text});
    }
    routing::mark_subscriptions(agent_.offers, (flat.flags & 4U) != 0);
    FlatLive live{};
    live_ = take_flat(content, live) ? std::optional(unflatten(live)) : std::nullopt;
    return true;
}

}  // namespace posthaste::controlplane
