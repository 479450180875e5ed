// SPDX-License-Identifier: BSD-3-Clause
// Opens the files that each release wrote, and compares them with that release's expected.json.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <filesystem>
#include <format>
#include <fstream>
#include <nlohmann/json.hpp>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "controlplane/cluster/keyring_file.h"
#include "controlplane/config/config.h"
#include "controlplane/config/port_addresses.h"
#include "controlplane/store/kept_sessions.h"
#include "controlplane/store/session_record.h"
#include "controlplane/store/store_file.h"
#include "controlplane/workers/source_numbers.h"
#include "routing/access/access_rules.h"
#include "tests/support/hash_key.h"
#include "tests/support/hex.h"
#include "tests/support/scratch_directory.h"
#include "tests/support/source_root.h"
#include "tools/client/c/posthaste.h"

namespace posthaste::controlplane {
namespace {

namespace fs = std::filesystem;
using Sample = nlohmann::json;
using Names = std::set<std::string>;

fs::path samples_folder() {
    return fs::path(support::source_root()) / "tests/stored";
}

// The folder of a later release needs no entry here.
Names releases() {
    Names all{"c87a9f7", "0.1.0", "0.2.0", "1.1.0", "1.2.0", "1.3.0", "1.4.0", "1.5.0"};
    for (const fs::directory_entry& entry : fs::directory_iterator(samples_folder())) {
        if (entry.is_directory() && entry.path().filename() != "__pycache__") {
            all.insert(entry.path().filename());
        }
    }
    return all;
}

// The files that a release's folder must have. README.md describes them.
Names files_of(const std::string& release) {
    Names files{"expected.json", "keyring", "router.ini", "store.db", "store.db-wal"};
    if (release == "c87a9f7") {
        return files;
    }
    files.insert({"c.pem", release.starts_with("0.") ? "python.pem" : "node.pem"});
    if (release.starts_with("0.") || release.starts_with("1.")) {
        files.insert("store.agents");
    }
    if (release != "0.1.0") {
        files.insert({"backup.tar", "stream.agents"});
    }
    return files;
}

std::vector<SavedPort> ports_of(const Config& config) {
    std::vector<SavedPort> ports;
    for (const PortConfig& port : config.ports) {
        ports.push_back({.name = port.name,
                         .edge = port.role == dataplane::Role::edge,
                         .sources = number_sources(port)});
        for (const routing::Prefix& own : link_addresses(port)) {
            if (own.address != shared_address_of(port, own.address.family)) {
                ports.back().link_addresses.push_back(own.address);
            }
        }
    }
    return ports;
}

class stored : public ::testing::TestWithParam<std::string> {
  protected:
    // Works on a private copy, because opening a store may change it.
    void SetUp() override {
        const fs::path folder = samples_folder() / GetParam();
        ASSERT_TRUE(fs::is_directory(folder)) << folder;
        for (const fs::directory_entry& entry : fs::directory_iterator(folder)) {
            const fs::path copy = copy_.path() / entry.path().filename();
            fs::copy_file(entry, copy);
            fs::permissions(copy, fs::perms::owner_read | fs::perms::owner_write);
            fs::last_write_time(copy, fs::file_time_type::clock::now());  // kept agents expire
            files_.insert(copy.filename());
        }
        ASSERT_EQ(files_, files_of(GetParam()));
        expected_ = Sample::parse(std::ifstream(copy_ / "expected.json"));
        std::ostringstream ini;
        ini << std::ifstream(copy_ / "router.ini").rdbuf();
        // The upgrade step for a port that was open by default.
        std::string text = ini.str();
        text.insert(text.find("role = edge\n"), "identity = open\n");
        const auto config = parse_config(text, "router.ini");
        ASSERT_TRUE(config) << config.error().text;
        config_ = *config;
        ports_ = ports_of(config_);
    }

    [[nodiscard]] std::string tenant_name(std::uint64_t number) const {
        const auto tenant = std::ranges::find(config_.tenants, number, [](const auto& each) {
            return routing::tenant_number(each.name);
        });
        return tenant != config_.tenants.end() ? tenant->name
               : number == 0                   ? ""
                                               : "no tenant of the ini file";
    }

    // An agent in the notation of expected.json. A new field of StoredAgent breaks the binding.
    [[nodiscard]] Sample describe(const routing::Rib& rib,
                                  const routing::AgentRecord& record) const {
        // clang-format off
        const auto [agent, port, ip, mac, udp_port, state, multi, epoch, moves, since, lease_ms,
                    name, offers, owner, tenant, secret, keyless_extended, is_stranger] =
            stored_from(rib, record, ports_);
        // clang-format on
        EXPECT_FALSE(is_stranger) << "no sample has an agent behind a gate";
        const routing::Endpoint& endpoint = record.registration.endpoint;
        const routing::PortSources& sources = ports_[endpoint.port].sources;
        Names offer_texts;
        for (const routing::Offer& offer : offers) {
            offer_texts.insert(routing::to_text(offer));
        }
        return {{"agent", agent.to_text()},
                {"port", port.substr(0, port.find('@'))},
                {"router_address", sources.of(ip.family)[endpoint.source].to_text()},
                {"address", ip.to_text()},
                {"mac", mac.to_text()},
                {"udp_port", udp_port},
                {"state", routing::kAgentStateNames[static_cast<std::size_t>(state)]},
                {"multi", multi},
                {"epoch", epoch},
                {"moves", moves},
                {"since_ms", since >> 16},
                {"lease_ms", lease_ms},
                {"name", name},
                {"offers", offer_texts},
                {"fingerprint", owner.is_none() ? "" : support::to_hex(owner.bytes)},
                {"tenant", tenant_name(tenant)},
                {"secret_id", secret == 0 ? "" : std::format("{:016x}", secret)},
                {"keyless_extended", keyless_extended}};
    }

    // The Rib must have exactly the agents that expected.json lists for the file.
    void expect_agents(const routing::Rib& rib, const std::string& file) const {
        const Sample& sessions = expected_.at("since_ms").at(file);
        ASSERT_FALSE(sessions.empty());
        ASSERT_EQ(rib.agents().size(), sessions.size());
        for (const auto& [id, record] : rib.agents()) {
            SCOPED_TRACE(std::format("{}: agent {}", file, id.to_text()));
            Sample found = describe(rib, record);
            EXPECT_GE(found.at("since_ms"), sessions.at(id.to_text()).at(0));
            EXPECT_LE(found.at("since_ms"), sessions.at(id.to_text()).at(1));
            found.erase("since_ms");
            EXPECT_EQ(found.dump(1), expected_.at("agents").at(id.to_text()).dump(1));
        }
    }

    // `file` is the origin of the store in the copy.
    void expect_store(decltype(StoreFile::open)& open, const std::string& file) const {
        const auto opened = open(copy_ / "store.db", nullptr);
        ASSERT_TRUE(opened) << opened.error().text;
        StoreFile& store = **opened;
        EXPECT_EQ(store.check().error_or(""), "");
        EXPECT_EQ(store.nodes_of(config_.cluster.name), std::vector{cluster_node(config_)});
        EXPECT_EQ(store.last_counter(config_.cluster.name, cluster_node(config_)).value_or(0),
                  expected_.at("generation").get<std::uint64_t>());
        auto agents = store.read_agents(kLimits.routes_max);
        ASSERT_TRUE(agents) << agents.error();
        EXPECT_EQ(store.unreadable(), 0U);
        routing::Rib rib(kLimits, support::hash_key(1));
        for (StoredAgent& agent : *agents) {
            EXPECT_EQ(restore(rib, agent, ports_, 0), Restored::added) << agent.agent.to_text();
        }
        expect_agents(rib, file);
    }

    void expect_keyring() const {
        const auto keys = read_keyring(copy_ / "keyring");
        ASSERT_TRUE(keys) << keys.error();
        std::vector<std::string> expected;
        for (const Sample& hex : expected_.at("cluster_keys")) {
            expected.push_back(support::text_from_hex(hex.get<std::string>()));
        }
        EXPECT_EQ(*keys, expected);
    }

    void expect_kept_agents(const std::string& file) const {
        routing::Rib rib(kLimits, support::hash_key(1));
        EXPECT_EQ(take_sessions(copy_ / file, rib, ports_, 0, [] {}).error_or(""), "");
        expect_agents(rib, file);
    }

    void expect_key_file(const std::string& file) const {
        const std::string path = copy_ / file;
        ph_identity identity{};
        identity.key_file = path.c_str();
        ph_key key{};
        ASSERT_TRUE(ph_key_open(&identity, &key));
        routing::AgentId id;
        std::ranges::copy(ph_key_id(key.public_key).bytes, id.bytes.begin());
        EXPECT_EQ(id.to_text(), expected_.at("key_ids").at(file).get<std::string>());
    }

    // Each setting of the file is in the same section of the configuration as it was understood.
    void expect_settings() const {
        const std::string understood = print_config(config_);
        std::ifstream ini(copy_ / "router.ini");
        std::string section;
        for (std::string line; std::getline(ini, line);) {
            if (line.starts_with('[')) {
                const std::size_t start = understood.find(std::format("\n{}\n", line));
                ASSERT_NE(start, std::string::npos) << line;
                section = understood.substr(start, understood.find("\n[", start + 1) - start + 1);
            } else if (!line.empty()) {
                EXPECT_TRUE(section.contains(std::format("\n{}\n", line))) << line << section;
            }
        }
    }

    // As in the manual: the archive is unpacked over the files of a router that has crashed.
    void expect_backup() const {
        fs::remove(copy_ / "keyring");
        const std::string unpack =
            std::format("tar --no-same-owner -m -C {0} -xf {0}/backup.tar", copy_.path().string());
        ASSERT_EQ(std::system(unpack.c_str()), 0);
        expect_store(StoreFile::open, "backup.tar");
        expect_keyring();
    }

    static constexpr routing::RibLimits kLimits{.routes_max = 100};

    support::ScratchDirectory copy_;
    Names files_;
    Sample expected_;
    Config config_;
    std::vector<SavedPort> ports_;
};

TEST_P(stored, files_open_with_every_field_as_the_release_wrote_it) {
    expect_settings();
    expect_keyring();
    expect_store(StoreFile::open_to_read, "store.db");  // as on a read-only disk
    expect_store(StoreFile::open, "store.db");
    expect_store(StoreFile::open, "store.db");  // after the migration and the checkpoint
    for (const std::string& file : files_) {
        SCOPED_TRACE(file);
        if (file.ends_with(".agents")) {
            expect_kept_agents(file);
        } else if (file.ends_with(".pem")) {
            expect_key_file(file);
        } else if (file == "backup.tar") {
            expect_backup();
        }
    }
}

INSTANTIATE_TEST_SUITE_P(release,
                         stored,
                         ::testing::ValuesIn(releases()),
                         [](const ::testing::TestParamInfo<std::string>& release) {
                             std::string name = release.param;
                             std::ranges::replace(name, '.', '_');
                             return name;
                         });

}  // namespace
}  // namespace posthaste::controlplane
