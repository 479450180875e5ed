// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/files/write.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <thread>

#include "controlplane/files/descriptor.h"
#include "tests/support/eventually.h"
#include "tests/support/scratch_directory.h"

namespace posthaste::controlplane {
namespace {

namespace fs = std::filesystem;
using Step = ReplaceError::Step;

std::string content_of(const std::string& path) {
    std::ostringstream text;
    text << std::ifstream(path).rdbuf();
    return text.str();
}

// Writes more than a pipe holds, on a thread that gets signals while it waits for the reader.
class InterruptedWrite {
  public:
    explicit InterruptedWrite(OnSignal on_signal) {
        for (unsigned i = 0; text.size() < 1 << 20; ++i) {
            text += std::to_string(i) + '\n';
        }
        std::array<int, 2> ends{-1, -1};
        EXPECT_EQ(::pipe2(ends.data(), O_CLOEXEC), 0);
        const Descriptor reader(ends[0]);
        std::atomic<bool> done = false;

        struct sigaction action {};

        struct sigaction before {};

        action.sa_handler = [](int) {};  // without SA_RESTART
        ::sigaction(SIGUSR1, &action, &before);
        std::thread writer([&] {
            const Descriptor end(ends[1]);
            error = write_all(end.get(), text, on_signal) ? 0 : errno;
            done = true;
        });
        // The first signal that finds the writer waiting cuts a write short, the next gives EINTR.
        const auto until =
            std::chrono::steady_clock::now() +
            std::chrono::milliseconds(on_signal == OnSignal::fail ? support::kHangLimitMs : 100);
        while (!done && std::chrono::steady_clock::now() < until) {
            ::pthread_kill(writer.native_handle(), SIGUSR1);
            std::this_thread::yield();
        }
        std::array<char, 4'096> part{};
        for (ssize_t got = 0; (got = ::read(reader.get(), part.data(), part.size())) > 0;) {
            received.append(part.data(), static_cast<std::size_t>(got));
        }
        writer.join();
        ::sigaction(SIGUSR1, &before, nullptr);
    }

    std::string text;
    std::string received;
    int error = 0;
};

TEST(write_all, goes_on_after_short_writes_and_signals) {
    const InterruptedWrite write(OnSignal::retry);
    EXPECT_EQ(write.error, 0);
    EXPECT_TRUE(write.received == write.text);
}

TEST(write_all, ends_at_a_signal_if_asked_to) {
    const InterruptedWrite write(OnSignal::fail);
    EXPECT_EQ(write.error, EINTR);
    EXPECT_TRUE(write.text.starts_with(write.received));
}

TEST(write_all, errno_tells_why_it_failed) {
    EXPECT_EQ(write_all(-1, "text") ? 0 : errno, EBADF);
}

TEST(replace_file, the_new_file_is_its_owners_alone) {
    const support::ScratchDirectory scratch;
    const std::string path = scratch / "file";
    std::ofstream(path) << "the old text";
    ASSERT_TRUE(replace_file(path, "new"));
    EXPECT_EQ(content_of(path), "new");
    EXPECT_EQ(fs::status(path).permissions(), fs::perms::owner_read | fs::perms::owner_write);
    EXPECT_FALSE(fs::exists(path + ".new"));
}

TEST(replace_file, a_link_at_the_temporary_name_is_not_followed) {
    const support::ScratchDirectory scratch;
    const std::string path = scratch / "file";
    std::ofstream(scratch / "other") << "other";
    fs::create_symlink(scratch / "other", path + ".new");
    ASSERT_TRUE(replace_file(path, "new"));
    EXPECT_EQ(content_of(path), "new");
    EXPECT_EQ(content_of(scratch / "other"), "other");
}

TEST(replace_file, a_missing_folder_is_an_error) {
    const support::ScratchDirectory scratch;
    const auto replaced = replace_file(scratch / "none/file", "new");
    ASSERT_FALSE(replaced);
    EXPECT_EQ(replaced.error().step, Step::create);
    EXPECT_EQ(replaced.error().path, scratch / "none/file.new");
    EXPECT_EQ(replaced.error().error, ENOENT);
}

TEST(replace_file, a_failed_write_leaves_only_the_old_file) {
    const support::ScratchDirectory scratch;
    const std::string path = scratch / "file";
    ASSERT_TRUE(replace_file(path, "old"));
    rlimit before{};
    ASSERT_EQ(::getrlimit(RLIMIT_FSIZE, &before), 0);
    const rlimit small{.rlim_cur = 4, .rlim_max = before.rlim_max};
    const auto handler = std::signal(SIGXFSZ, SIG_IGN);
    ::setrlimit(RLIMIT_FSIZE, &small);
    const auto replaced = replace_file(path, "more than four bytes");
    ::setrlimit(RLIMIT_FSIZE, &before);
    std::signal(SIGXFSZ, handler);
    ASSERT_FALSE(replaced);
    EXPECT_EQ(replaced.error().step, Step::write);
    EXPECT_EQ(replaced.error().error, EFBIG);
    EXPECT_EQ(content_of(path), "old");
    EXPECT_FALSE(fs::exists(path + ".new"));
}

TEST(replace_file, a_failed_rename_leaves_no_temporary_file) {
    const support::ScratchDirectory scratch;
    const std::string path = scratch / "folder";
    fs::create_directory(path);
    const auto replaced = replace_file(path, "new");
    ASSERT_FALSE(replaced);
    EXPECT_EQ(replaced.error().step, Step::rename);
    EXPECT_EQ(replaced.error().path, path);
    EXPECT_EQ(replaced.error().error, EISDIR);
    EXPECT_FALSE(fs::exists(path + ".new"));
}

}  // namespace
}  // namespace posthaste::controlplane
