// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/store/store_file.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <filesystem>
#include <limits>
#include <optional>
#include <sstream>
#include <tuple>
#include <utility>

#include "controlplane/store/database.h"

namespace posthaste::controlplane {

namespace {

using routing::AgentId;
using Bytes = std::span<const std::uint8_t>;

constexpr std::size_t kNamesMax = 255;  // bytes of a port's or an agent's name

std::optional<routing::IpAddress> ip_of(Bytes bytes) {
    if (bytes.size() != 4 && bytes.size() != 16) {
        return std::nullopt;
    }
    routing::IpAddress ip;
    ip.family = bytes.size() == 4 ? routing::Family::ipv4 : routing::Family::ipv6;
    std::ranges::copy(bytes, ip.bytes.begin());
    return ip;
}

// A table with more about agents. It is read beside the table `agent`, both in the order of the
// ids, so no row is searched for. The first columns are the id and the UDP port.
struct SideTable {
    Statement rows;
    int state = SQLITE_OK;  // of the last step; SQLITE_OK: before the first row

    // The row of the agent's present session; null: there is none.
    const Statement* row_of(Bytes id, std::int64_t udp_port) {
        while (state == SQLITE_OK ||
               (state == SQLITE_ROW && std::ranges::lexicographical_compare(rows.bytes(0), id))) {
            state = rows.step();
        }
        return state == SQLITE_ROW && std::ranges::equal(rows.bytes(0), id) &&
                       rows.integer(1) == udp_port
                   ? &rows
                   : nullptr;
    }

    [[nodiscard]] bool has_failed() const { return state != SQLITE_ROW && state != SQLITE_DONE; }

    void reset() {
        rows.reset();
        state = SQLITE_OK;
    }
};

// A fingerprint of this length marks an extended client without a key. Earlier releases ignore it.
constexpr std::size_t kKeylessMarkBytes = 1;

// In place of the id of a secret, it marks a stranger, which has none. Earlier releases ask such an
// agent to register again.
constexpr std::uint64_t kStrangerMark = 2;

// Of the tables session, owner, secret and subscriber.
using SideRows = std::array<const Statement*, 4>;

// nullopt: the row is invalid. The Rib decides whether the agent may be attached.
std::optional<StoredAgent> agent_of(const Statement& row, const SideRows& sides) {
    const auto [session, owner, secret, subscriber] = sides;
    StoredAgent agent;
    const Bytes id = row.bytes(0);
    const auto ip = ip_of(row.bytes(2));
    const Bytes mac = row.bytes(3);
    const std::int64_t udp_port = row.integer(4);
    const std::int64_t state = row.integer(5);
    const std::int64_t lease_ms = row.integer(6);
    auto offers = unpack_offers(row.bytes(8));
    const std::int64_t epoch = row.integer(9);
    const std::int64_t multi = row.integer(10);
    const std::int64_t moves = session == nullptr ? 0 : session->integer(2);
    const std::int64_t since = session == nullptr ? 0 : session->integer(3);
    if (id.size() != agent.agent.bytes.size() || !ip || mac.size() != agent.mac.bytes.size() ||
        udp_port < 1 || udp_port > std::numeric_limits<std::uint16_t>::max() || state < 1 ||
        state > 3 || lease_ms < 0 || lease_ms > std::numeric_limits<std::uint32_t>::max() ||
        row.text(1).size() > kNamesMax || row.text(7).size() > kNamesMax || !offers || epoch < 0 ||
        epoch > std::numeric_limits<std::uint32_t>::max() || multi < 0 || multi > 1 || moves < 0 ||
        since < 0 || moves > std::numeric_limits<std::uint32_t>::max()) {
        return std::nullopt;
    }
    std::ranges::copy(id, agent.agent.bytes.begin());
    agent.port = row.text(1);
    agent.ip = *ip;
    std::ranges::copy(mac, agent.mac.bytes.begin());
    agent.udp_port = static_cast<std::uint16_t>(udp_port);
    agent.state = static_cast<routing::AgentState>(state);
    agent.lease_ms = static_cast<std::uint32_t>(lease_ms);
    agent.name = row.text(7);
    agent.offers = std::move(*offers);
    routing::mark_subscriptions(agent.offers, subscriber != nullptr);
    agent.epoch = static_cast<std::uint32_t>(epoch);
    agent.multi = multi == 1;
    agent.moves = static_cast<std::uint32_t>(moves);
    agent.since = static_cast<std::uint64_t>(since);
    agent.keyless_extended = owner != nullptr && owner->bytes(2).size() == kKeylessMarkBytes;
    const auto secret_id = static_cast<std::uint64_t>(secret == nullptr ? 0 : secret->integer(2));
    agent.is_stranger = secret_id == kStrangerMark;
    if (owner != nullptr && owner->bytes(2).size() == agent.owner.bytes.size()) {
        std::ranges::copy(owner->bytes(2), agent.owner.bytes.begin());
        agent.tenant = static_cast<std::uint64_t>(owner->integer(3));
        agent.secret = agent.is_stranger ? 0 : secret_id;
    }
    return agent;
}

bool run_once(Statement& statement) {
    const bool done = statement.step() == SQLITE_DONE;
    statement.reset();
    return done;
}

const AgentId& id_of_change(const StoreChange& change) {
    static constexpr AgentId kNone{};
    const auto* const agent = std::get_if<StoredAgent>(&change);
    const auto* const removed = std::get_if<AgentId>(&change);
    return agent != nullptr ? agent->agent : removed != nullptr ? *removed : kNone;
}

// In the order of the ids, each page of the file is fetched and written once.
std::vector<const StoreChange*> in_order_of_ids(std::span<const StoreChange> changes) {
    std::vector<const StoreChange*> sorted;
    sorted.reserve(changes.size());
    for (const StoreChange& change : changes) {
        sorted.push_back(&change);
    }
    std::ranges::sort(sorted, [](const StoreChange* one, const StoreChange* other) {
        return std::tie(id_of_change(*one).bytes, one) <
               std::tie(id_of_change(*other).bytes, other);
    });
    return sorted;
}

bool remove_row(Statement& statement, const AgentId& agent) {
    statement.bind(1, Bytes(agent.bytes));
    return run_once(statement);
}

}  // namespace

struct StoreFile::Handles {
    Database database;            // closed last
    std::int64_t page_bytes = 0;  // 0: the file is only read
    Statement begin;
    Statement commit;
    Statement rollback;
    Statement put_agent;
    Statement put_session;
    Statement remove_session;
    Statement put_owner;
    Statement remove_owner;
    Statement put_secret;
    Statement remove_secret;
    Statement put_subscriber;
    Statement remove_subscriber;
    Statement remove_agent;
    Statement agents;
    std::array<SideTable, 4> sides;  // as SideRows
    Statement last_counter;
    Statement next_counter;
};

struct StoreFile::Row {
    Statement* statement;
    std::string_view sql;
};

StoreFile::StoreFile(std::string path, std::unique_ptr<Handles> handles)
    : path_(std::move(path)), handles_(std::move(handles)) {}

StoreFile::~StoreFile() = default;

std::expected<std::unique_ptr<StoreFile>, OpenError> StoreFile::open(
    const std::string& path, std::atomic<std::uint64_t>* steps) {
    auto database = open_database(path, steps);
    if (!database) {
        return std::unexpected(database.error());
    }
    auto handles = std::make_unique<Handles>();
    handles->database = std::move(*database);
    std::unique_ptr<StoreFile> file(new StoreFile(path, std::move(handles)));
    for (const auto prepare : {&StoreFile::prepare_reading, &StoreFile::prepare_writing}) {
        if (auto prepared = ((*file).*prepare)(); !prepared) {
            return std::unexpected(OpenError{prepared.error()});
        }
    }
    return file;
}

std::expected<std::unique_ptr<StoreFile>, OpenError> StoreFile::open_to_read(
    const std::string& path, std::atomic<std::uint64_t>* steps) {
    auto database = controlplane::open_to_read(path, steps);
    if (!database) {
        return std::unexpected(database.error());
    }
    auto handles = std::make_unique<Handles>();
    handles->database = std::move(*database);
    std::unique_ptr<StoreFile> file(new StoreFile(path, std::move(handles)));
    if (auto prepared = file->prepare_reading(); !prepared) {
        return std::unexpected(OpenError{prepared.error()});
    }
    return file;
}

std::expected<void, std::string> StoreFile::prepare(std::span<const Row> rows) {
    for (const Row& row : rows) {
        if (row.statement->prepare(handles_->database.get(), row.sql) != SQLITE_OK) {
            return std::unexpected(error("the tables do not match the version of the file"));
        }
    }
    return {};
}

std::expected<void, std::string> StoreFile::prepare_reading() {
    Handles& h = *handles_;
    return prepare(std::array{
        Row{&h.agents,
            "SELECT id, port, ip, mac, udp_port, state, lease_ms, name, offers, epoch, multi"
            " FROM agent ORDER BY id"},
        Row{&h.sides[0].rows, "SELECT id, udp_port, moves, since FROM session ORDER BY id"},
        Row{&h.sides[1].rows, "SELECT id, udp_port, fingerprint, tenant FROM owner ORDER BY id"},
        Row{&h.sides[2].rows, "SELECT id, udp_port, secret FROM secret ORDER BY id"},
        Row{&h.sides[3].rows, "SELECT id, udp_port FROM subscriber ORDER BY id"},
        Row{&h.last_counter, "SELECT max(counter) FROM life WHERE cluster = ? AND node = ?"},
    });
}

std::expected<void, std::string> StoreFile::prepare_writing() {
    Handles& h = *handles_;
    const auto page_bytes = ask(h.database.get(), "PRAGMA page_size");
    if (!page_bytes) {
        return std::unexpected(error("cannot read the page size"));
    }
    h.page_bytes = std::stoll(*page_bytes);
    plan_checkpoints();
    any_sessions_ = ask(h.database.get(), "SELECT EXISTS(SELECT * FROM session)") != "0";
    any_owners_ = ask(h.database.get(), "SELECT EXISTS(SELECT * FROM owner)") != "0";
    any_secrets_ = ask(h.database.get(), "SELECT EXISTS(SELECT * FROM secret)") != "0";
    any_subscribers_ = ask(h.database.get(), "SELECT EXISTS(SELECT * FROM subscriber)") != "0";
    return prepare(std::array{
        Row{&h.begin, "BEGIN IMMEDIATE"},
        Row{&h.commit, "COMMIT"},
        Row{&h.rollback, "ROLLBACK"},
        Row{&h.put_agent, "INSERT OR REPLACE INTO agent VALUES(?,?,?,?,?,?,?,?,?,?,?)"},
        Row{&h.put_session, "INSERT OR REPLACE INTO session VALUES(?,?,?,?)"},
        Row{&h.remove_session, "DELETE FROM session WHERE id = ?"},
        Row{&h.put_owner,
            "INSERT INTO owner VALUES(?1,?2,?3,?4) ON CONFLICT DO UPDATE"
            " SET fingerprint = ?2, tenant = ?3, udp_port = ?4"
            " WHERE (fingerprint, tenant, udp_port) <> (?2, ?3, ?4)"},
        Row{&h.remove_owner, "DELETE FROM owner WHERE id = ?"},
        Row{&h.put_secret,
            "INSERT INTO secret VALUES(?1,?2,?3) ON CONFLICT DO UPDATE"
            " SET secret = ?2, udp_port = ?3 WHERE (secret, udp_port) <> (?2, ?3)"},
        Row{&h.remove_secret, "DELETE FROM secret WHERE id = ?"},
        Row{&h.put_subscriber,
            "INSERT INTO subscriber VALUES(?1,?2) ON CONFLICT DO UPDATE"
            " SET udp_port = ?2 WHERE udp_port <> ?2"},
        Row{&h.remove_subscriber, "DELETE FROM subscriber WHERE id = ?"},
        Row{&h.remove_agent, "DELETE FROM agent WHERE id = ?"},
        Row{&h.next_counter,
            "INSERT INTO life VALUES(?,?,1)"
            " ON CONFLICT DO UPDATE SET counter = counter + 1 RETURNING counter"},
    });
}

std::string StoreFile::error(std::string_view doing) const {
    return "store " + path_ + ": " + std::string(doing) + ": " + reason(handles_->database.get());
}

// Neither kind of name has a space.
std::vector<std::string> StoreFile::nodes_of(std::string_view cluster) {
    std::istringstream rows(ask(handles_->database.get(),
                                "SELECT coalesce(group_concat(cluster || ' ' || node, ' '), '') "
                                "FROM (SELECT * FROM life ORDER BY counter DESC)")
                                .value_or(""));
    std::vector<std::string> nodes;
    for (std::string of, node; rows >> of >> node;) {
        if (of == cluster) {
            nodes.push_back(node);
        }
    }
    return nodes;
}

std::expected<std::uint64_t, std::string> StoreFile::last_counter(std::string_view cluster,
                                                                  std::string_view node) {
    Statement& last = handles_->last_counter;
    last.bind(1, cluster);
    last.bind(2, node);
    if (last.step() != SQLITE_ROW) {
        auto why = std::unexpected(no_access(path_, handles_->database.get()));
        last.reset();
        return why;
    }
    const auto counter = static_cast<std::uint64_t>(last.integer(0));
    last.reset();
    return counter;
}

std::expected<std::uint64_t, std::string> StoreFile::next_counter(std::string_view cluster,
                                                                  std::string_view node) {
    Statement& next = handles_->next_counter;
    next.bind(1, cluster);
    next.bind(2, node);
    // The statement returns the row first. It commits only when it is done.
    const int row = next.step();
    const std::uint64_t counter =
        row == SQLITE_ROW ? static_cast<std::uint64_t>(next.integer(0)) : 0;
    if (row != SQLITE_ROW || next.step() != SQLITE_DONE) {
        auto why = std::unexpected(error("cannot write the generation"));
        next.reset();
        return why;
    }
    next.reset();
    return counter;
}

std::expected<std::vector<StoredAgent>, std::string> StoreFile::read_agents(std::size_t count_max) {
    Statement& rows = handles_->agents;
    std::vector<StoredAgent> agents;
    // SQLite would restart a finished statement.
    if (std::exchange(agents_read_, false)) {
        return agents;
    }
    const auto end_reading = [&] {
        rows.reset();
        std::ranges::for_each(handles_->sides, &SideTable::reset);
    };
    agents.reserve(count_max);
    while (agents.size() < count_max) {
        int code = rows.step();
        if (code == SQLITE_DONE) {
            agents_read_ = !agents.empty();
            end_reading();
            break;
        }
        SideRows sides{};
        for (std::size_t i = 0; i < sides.size() && code == SQLITE_ROW; ++i) {
            SideTable& side = handles_->sides[i];
            sides[i] = side.row_of(rows.bytes(0), rows.integer(4));
            code = side.has_failed() ? side.state : code;
        }
        if (code != SQLITE_ROW) {
            auto why =
                std::unexpected(code == SQLITE_CORRUPT ? no_access(path_, handles_->database.get())
                                                       : error("cannot read the agents"));
            end_reading();
            return why;
        }
        if (auto agent = agent_of(rows, sides)) {
            agents.push_back(std::move(*agent));
        } else {
            ++unreadable_;
        }
    }
    return agents;
}

std::expected<void, std::string> StoreFile::check() const {
    return check_soundness(path_, handles_->database.get());
}

bool StoreFile::put(const StoredAgent& agent) {
    const std::vector<std::uint8_t> offers = pack_offers(agent.offers);
    Statement& row = handles_->put_agent;
    row.bind(1, Bytes(agent.agent.bytes));
    row.bind(2, std::string_view(agent.port));
    row.bind(3, Bytes(agent.ip.bytes).first(agent.ip.size()));
    row.bind(4, Bytes(agent.mac.bytes));
    row.bind(5, std::int64_t{agent.udp_port});
    row.bind(6, static_cast<std::int64_t>(agent.state));
    row.bind(7, std::int64_t{agent.lease_ms});
    row.bind(8, std::string_view(agent.name));
    row.bind(9, Bytes(offers));
    row.bind(10, std::int64_t{agent.epoch});
    row.bind(11, std::int64_t{agent.multi ? 1 : 0});
    const bool done =
        run_once(row) && put_owner(agent) && put_secret(agent) && put_subscriber(agent);
    if (!done || (agent.moves == 0 && agent.since == 0)) {
        return done && remove_session(agent.agent);
    }
    Statement& session = handles_->put_session;
    session.bind(1, Bytes(agent.agent.bytes));
    session.bind(2, std::int64_t{agent.moves});
    session.bind(3, static_cast<std::int64_t>(agent.since));
    session.bind(4, std::int64_t{agent.udp_port});
    any_sessions_ = true;
    return run_once(session);
}

bool StoreFile::put_owner(const StoredAgent& agent) {
    if (agent.owner.is_none() && !agent.keyless_extended) {
        return remove_owner(agent.agent);
    }
    Statement& row = handles_->put_owner;
    row.bind(1, Bytes(agent.agent.bytes));
    const Bytes fingerprint(agent.owner.bytes);
    row.bind(2, agent.owner.is_none() ? fingerprint.first(kKeylessMarkBytes) : fingerprint);
    row.bind(3, static_cast<std::int64_t>(agent.tenant));
    row.bind(4, std::int64_t{agent.udp_port});
    any_owners_ = true;
    return run_once(row);
}

bool StoreFile::put_secret(const StoredAgent& agent) {
    const std::uint64_t secret = agent.is_stranger ? kStrangerMark : agent.secret;
    if (secret == 0) {
        return remove_secret(agent.agent);
    }
    Statement& row = handles_->put_secret;
    row.bind(1, Bytes(agent.agent.bytes));
    row.bind(2, static_cast<std::int64_t>(secret));
    row.bind(3, std::int64_t{agent.udp_port});
    any_secrets_ = true;
    return run_once(row);
}

bool StoreFile::put_subscriber(const StoredAgent& agent) {
    if (!routing::has_subscription(agent.offers)) {
        return remove_subscriber(agent.agent);
    }
    Statement& row = handles_->put_subscriber;
    row.bind(1, Bytes(agent.agent.bytes));
    row.bind(2, std::int64_t{agent.udp_port});
    any_subscribers_ = true;
    return run_once(row);
}

bool StoreFile::remove_subscriber(const AgentId& agent) {
    return !any_subscribers_ || remove_row(handles_->remove_subscriber, agent);
}

bool StoreFile::remove_secret(const AgentId& agent) {
    return !any_secrets_ || remove_row(handles_->remove_secret, agent);
}

bool StoreFile::remove_session(const AgentId& agent) {
    return !any_sessions_ || remove_row(handles_->remove_session, agent);
}

bool StoreFile::remove_owner(const AgentId& agent) {
    return !any_owners_ || remove_row(handles_->remove_owner, agent);
}

bool StoreFile::remove(const AgentId& agent) {
    return remove_row(handles_->remove_agent, agent) && remove_session(agent) &&
           remove_owner(agent) && remove_secret(agent) && remove_subscriber(agent);
}

StoredNotes StoreFile::notes() {
    StoredNotes notes;
    std::ranges::transform(StoredNote::kTables, notes.begin(), [this](std::string_view table) {
        const std::string query = "SELECT text FROM " + std::string(table);
        return ask(handles_->database.get(), query.c_str()).value_or("");
    });
    return notes;
}

// Only a cluster member has these tables. Earlier releases ignore them.
bool StoreFile::put(const StoredNote& note) {
    sqlite3* const database = handles_->database.get();
    const std::string table(StoredNote::kTables[note.kind]);
    const std::string creation =
        "CREATE TABLE IF NOT EXISTS " + table + "(text TEXT NOT NULL) STRICT";
    const std::string insertion = "INSERT OR REPLACE INTO " + table + "(rowid, text) VALUES(1,?)";
    Statement create;
    Statement row;
    if (create.prepare(database, creation.c_str()) != SQLITE_OK || !run_once(create) ||
        row.prepare(database, insertion.c_str()) != SQLITE_OK) {
        return false;
    }
    row.bind(1, std::string_view(note.text));
    return run_once(row);
}

bool StoreFile::apply(const StoreChange& change) {
    if (const auto* const note = std::get_if<StoredNote>(&change)) {
        return put(*note);
    }
    if (const auto* const agent = std::get_if<StoredAgent>(&change)) {
        return put(*agent);
    }
    return remove(std::get<AgentId>(change));
}

std::expected<void, std::string> StoreFile::write(std::span<const StoreChange> changes) {
    Handles& h = *handles_;
    plan_checkpoints();
    if (!run_once(h.begin)) {
        return std::unexpected(error("cannot write"));
    }
    const bool applied = std::ranges::all_of(
        in_order_of_ids(changes), [this](const StoreChange* change) { return apply(*change); });
    if (!applied || !run_once(h.commit)) {
        auto why = std::unexpected(error("cannot write"));
        // After some errors SQLite has already rolled back.
        if (sqlite3_get_autocommit(h.database.get()) == 0) {
            static_cast<void>(run_once(h.rollback));
        }
        return why;
    }
    return {};
}

// Through SQLite's own descriptor: closing another one would end this process's locks on the file.
sqlite3_file* StoreFile::main_file() const {
    sqlite3_file* file = nullptr;
    sqlite3_file_control(handles_->database.get(), "main", SQLITE_FCNTL_FILE_POINTER, &file);
    return file;
}

// In WAL mode, only a checkpoint writes to the main file (sqlite.org/wal.html).
std::expected<std::uint64_t, std::string> StoreFile::freeze() {
    sqlite3* const database = handles_->database.get();
    sqlite3_file* const file = main_file();
    sqlite3_int64 size = 0;
    if (sqlite3_wal_checkpoint_v2(database, "main", SQLITE_CHECKPOINT_TRUNCATE, nullptr, nullptr) !=
            SQLITE_OK ||
        file->pMethods->xFileSize(file, &size) != SQLITE_OK) {
        return std::unexpected(error("cannot prepare a copy"));
    }
    sqlite3_wal_autocheckpoint(database, 0);
    frozen_ = true;
    return static_cast<std::uint64_t>(size);
}

std::expected<std::string, std::string> StoreFile::read_frozen(std::uint64_t offset,
                                                               std::size_t bytes) {
    sqlite3_file* const file = main_file();
    std::string data(bytes, '\0');
    const int code = file->pMethods->xRead(
        file, data.data(), static_cast<int>(bytes), static_cast<sqlite3_int64>(offset));
    if (code != SQLITE_OK) {
        return std::unexpected("store " + path_ + ": cannot read: " + sqlite3_errstr(code));
    }
    return data;
}

void StoreFile::thaw() {
    frozen_ = false;
    plan_checkpoints();
}

// Random ids put each change on other pages. With a WAL as large as the file, a checkpoint writes a
// page once for several changes. The file system writes whole blocks, so the WAL is larger by the
// number of pages in a block.
void StoreFile::plan_checkpoints() {
    constexpr std::int64_t kBlockBytes = 4'096;
    constexpr std::int64_t kWalBytesMin = 16 << 20;
    constexpr std::int64_t kWalBytesMax = 256 << 20;
    const std::int64_t page_bytes = handles_->page_bytes;
    sqlite3_file* const file = main_file();
    sqlite3_int64 size = 0;
    if (!frozen_ && page_bytes != 0 && file->pMethods->xFileSize(file, &size) == SQLITE_OK) {
        const std::int64_t pages_in_block = std::max<std::int64_t>(kBlockBytes / page_bytes, 1);
        const auto wal_bytes =
            std::clamp<std::int64_t>(size * pages_in_block, kWalBytesMin, kWalBytesMax);
        sqlite3_wal_autocheckpoint(handles_->database.get(),
                                   static_cast<int>(wal_bytes / page_bytes));
    }
}

std::uint64_t StoreFile::bytes() const {
    std::uint64_t sum = 0;
    for (const char* const suffix : {"", "-wal"}) {
        std::error_code none;
        const std::uintmax_t size = std::filesystem::file_size(path_ + suffix, none);
        sum += none ? 0 : size;
    }
    return sum;
}

}  // namespace posthaste::controlplane
