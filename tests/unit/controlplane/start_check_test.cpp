// SPDX-License-Identifier: BSD-3-Clause
// Goal: what prevents a start on this machine is found before it, with its line, and nothing else
// is.
#include "controlplane/start_check.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "controlplane/process/instance.h"
#include "tests/support/scratch_directory.h"

namespace posthaste::controlplane {
namespace {

class start_check : public testing::Test {
  protected:
    // The file, with a port and `more`.
    void write(const std::string& more) const {
        std::ofstream(ini)
            << "[system]\nname = box\nrun_dir = " << root.path().string()
            << "\n[agents]\nagents_max = 1000\n[eal]\nhugepages = no\nshare_cores = yes\n"
               "[port a]\naddresses = 10.0.0.1/24\ndevice = net_null0\nidentity = open\n"
            << more;
    }

    [[nodiscard]] Answer check(bool elsewhere = false) const {
        return check_file({.action = Action::check, .config_path = ini, .elsewhere = elsewhere});
    }

    // What a start would find.
    [[nodiscard]] std::vector<std::string> problems(const std::string& more) const {
        write(more);
        const auto config = load_config(ini);
        EXPECT_TRUE(config.has_value()) << config.error().text;
        return find_start_problems(*config, Machine::free);
    }

    support::ScratchDirectory root;
    std::string ini = root / "box.ini";
};

using Lines = std::vector<std::string>;

TEST_F(start_check, a_good_file_has_no_problem_and_nothing_is_created) {
    write("[store]\npath = " + (root / "agents.db") + "\n");
    const Answer answer = check();
    EXPECT_EQ(answer.exit_code, 0) << answer.err;
    EXPECT_TRUE(answer.out.starts_with(ini + ": ok\nmemory:\n")) << answer.out;
    EXPECT_EQ(std::distance(std::filesystem::directory_iterator(root.path()), {}), 1);
}

TEST_F(start_check, every_problem_is_named_with_its_line) {
    const Lines found = problems(
        "[port b]\naddresses = 10.0.1.1/24\ndevice = net_af_packet0,iface=nowhere0\nidentity = "
        "open\n"
        "[port c]\naddresses = 10.0.2.1/24\nrole = fabric\ndevice = net_no_such0\n"
        "[cluster]\naddress = 192.0.2.1\nkeyring = /nowhere/keys\n");
    EXPECT_EQ(
        found,
        (Lines{ini + ":15: [port b] device: there is no network interface 'nowhere0'",
               ini + ":20: [port c] device: DPDK has no driver for the device net_no_such0",
               ini + ":23: [cluster] keyring /nowhere/keys: cannot read the file: No such file "
                     "or directory",
               ini + ":22: [cluster] address: 192.0.2.1: no interface of this machine has the "
                     "address"}));
    const Answer answer = check();
    EXPECT_EQ(answer.exit_code, 2);
    EXPECT_EQ(answer.out, "");
    for (const std::string& line : found) {
        EXPECT_NE(answer.err.find(line + '\n'), std::string::npos) << answer.err;
    }
    EXPECT_EQ(check(true).exit_code, 0) << "none of them concerns another machine";
}

TEST_F(start_check, agents_that_do_not_fit_the_tables_are_a_problem_on_every_machine) {
    std::string agents = "[neighbours]\nneighbours_max = 16\n";
    for (int i = 0; i < 17; ++i) {
        agents += "[agent 00000000-0000-4000-8000-0000000000" + std::to_string(10 + i) +
                  "]\nport = a\naddress = 10.0.0." + std::to_string(10 + i) + "\n";
    }
    const Lines found = problems(agents);
    ASSERT_EQ(found.size(), 1U);
    EXPECT_TRUE(found[0].starts_with(ini + ":63: [agent 00000000-0000-4000-8000-000000000026] "))
        << found[0];
    EXPECT_EQ(check(true).exit_code, 2);
}

TEST_F(start_check, a_folder_that_cannot_be_made_is_a_problem) {
    std::ofstream(root / "file") << "x";
    write("[admin]\nsocket = " + (root / "file/box.sock") + "\n");
    const Answer answer = check();
    EXPECT_EQ(answer.exit_code, 2);
    EXPECT_NE(answer.err.find(":14: [admin] socket: " + (root / "file") + " is not a directory"),
              std::string::npos)
        << answer.err;
}

TEST_F(start_check, a_missing_disk_of_the_store_prevents_no_start) {
    write("[store]\npath = /nowhere/agents.db\n");
    const Answer answer = check();
    EXPECT_EQ(answer.exit_code, 0);
    EXPECT_NE(answer.err.find("warning: store /nowhere/agents.db: the directory '/nowhere' is "
                              "missing"),
              std::string::npos)
        << answer.err;
}

TEST_F(start_check, a_store_of_another_program_is_a_problem) {
    const std::string path = root / "agents.db";
    const std::string store = "[store]\npath = " + path + "\n";
    std::ofstream(path) << "no database, but long enough to be one" << std::string(100, ' ');
    ASSERT_EQ(problems(store).size(), 1U);
    EXPECT_NE(problems(store)[0].find("is not a SQLite file"), std::string::npos);
    std::string header("SQLite format 3\0", 16);
    header.resize(100);
    header[63] = 9;  // user_version
    std::ofstream(path) << header;
    ASSERT_EQ(problems(store).size(), 1U);
    EXPECT_NE(problems(store)[0].find("has version 9"), std::string::npos) << problems(store)[0];
}

TEST_F(start_check, what_the_running_router_holds_is_no_problem) {
    std::ofstream(ini)
        << "[system]\nname = box\nrun_dir = " << root.path().string()
        << "\n[eal]\nhugepages = no\nshare_cores = yes\nmemory_mb = 1048576\n"
           "[port a]\ndevice = net_null0\naddresses = 10.0.0.1/24\nidentity = open\n";
    const Answer alone = check();
    EXPECT_EQ(alone.exit_code, 2);
    EXPECT_NE(alone.err.find(":7: [eal] memory_mb: not enough memory: "), std::string::npos)
        << alone.err;
    EXPECT_NE(alone.err.find("1048576 MB for DPDK"), std::string::npos) << alone.err;
    EXPECT_NE(alone.err.find("--elsewhere"), std::string::npos) << alone.err;
    const Answer elsewhere = check(true);
    EXPECT_EQ(elsewhere.exit_code, 0);
    EXPECT_NE(elsewhere.err.find("does not fit this machine: not enough memory"),
              std::string::npos);
    const auto running = Instance::claim(root.path(), "box", root / "box.sock");
    ASSERT_TRUE(running);
    const Answer beside = check();
    EXPECT_EQ(beside.exit_code, 0) << beside.err;
    EXPECT_NE(beside.out.find("box is running"), std::string::npos) << beside.out;
}

TEST_F(start_check, rule_files_of_another_machine_are_left_out) {
    write(
        "[policy p]\naction = drop\nrules = /nowhere/words\n[policy q]\naction = drop\nexpression "
        "= do(g\n");
    const Answer here = check();
    EXPECT_NE(here.err.find("/nowhere/words: cannot read the file"), std::string::npos) << here.err;
    const Answer elsewhere = check(true);
    EXPECT_EQ(elsewhere.exit_code, 2) << "an expression is as bad there";
    EXPECT_EQ(elsewhere.err.find("cannot read"), std::string::npos) << elsewhere.err;
    write("[policy p]\naction = drop\nrules = /nowhere/words\n");
    const Answer good = check(true);
    EXPECT_EQ(good.exit_code, 0);
    EXPECT_NE(good.err.find("/nowhere/words is not on this machine"), std::string::npos)
        << good.err;
}

TEST_F(start_check, a_missing_file_is_an_error_that_names_it) {
    const Answer answer = check_file({.action = Action::check, .config_path = "/nowhere/a.ini"});
    EXPECT_EQ(answer.exit_code, 1);
    EXPECT_EQ(answer.out, "");
    EXPECT_EQ(answer.err, "/nowhere/a.ini: cannot read the file: No such file or directory\n");
}

}  // namespace
}  // namespace posthaste::controlplane
