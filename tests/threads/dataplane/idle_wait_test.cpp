// SPDX-License-Identifier: BSD-3-Clause
// Goal: no wake-up of a worker that goes to sleep is lost. Method: numbers are handed over as
// frames are; a lost wake-up would cost kLongestMs each, and the test far more time than it may
// take.
#include "dataplane/idle_wait.h"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <chrono>
#include <span>
#include <thread>

using posthaste::dataplane::IdleWait;

TEST(idle_wait, whoever_sleeps_is_woken_for_each_number_in_time) {
    std::array<int, 2> ends{};
    ASSERT_EQ(socketpair(AF_UNIX, SOCK_DGRAM, 0, ends.data()), 0);
    IdleWait idle{std::span(ends).first(1)};
    ASSERT_TRUE(idle.possible());
    constexpr unsigned kNumbers = 20'000;
    std::atomic<unsigned> given = 0;
    std::atomic<unsigned> taken = 0;
    const auto began = std::chrono::steady_clock::now();
    std::thread worker([&] {
        while (taken.load() < kNumbers) {
            if (given.load() != taken.load()) {
                ++taken;
            } else {
                EXPECT_FALSE(idle.wait([&] { return given.load() != taken.load(); }));
            }
        }
    });
    while (given.load() < kNumbers) {
        ++given;
        idle.wake();
        while (taken.load() != given.load()) {
            std::this_thread::yield();
        }
    }
    worker.join();
    const auto lost = std::chrono::milliseconds(IdleWait::kLongestMs) * kNumbers / 4;
    EXPECT_LT(std::chrono::steady_clock::now() - began, lost);
    close(ends[0]);
    close(ends[1]);
}

TEST(idle_wait, a_frame_at_a_socket_ends_the_wait) {
    std::array<int, 2> ends{};
    ASSERT_EQ(socketpair(AF_UNIX, SOCK_DGRAM, 0, ends.data()), 0);
    IdleWait idle{std::span(ends).first(1)};
    ASSERT_EQ(write(ends[1], "x", 1), 1);
    EXPECT_TRUE(idle.wait([] { return false; })) << "a frame has come";
    close(ends[0]);
    close(ends[1]);
}

TEST(idle_wait, without_sockets_there_is_nothing_to_wait_at) {
    EXPECT_FALSE(IdleWait({}).possible());
}

// An interface that goes down leaves one, and poll() returns at once until it is read.
TEST(idle_wait, an_error_at_a_socket_is_no_frame_and_wakes_once) {
    const int closed = socket(AF_INET, SOCK_DGRAM, 0);
    const int fd = socket(AF_INET, SOCK_DGRAM, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    ASSERT_EQ(bind(closed, reinterpret_cast<sockaddr*>(&address), size), 0);
    ASSERT_EQ(getsockname(closed, reinterpret_cast<sockaddr*>(&address), &size), 0);
    close(closed);
    ASSERT_EQ(connect(fd, reinterpret_cast<sockaddr*>(&address), size), 0);
    ASSERT_EQ(send(fd, "", 1, 0), 1);
    IdleWait idle{std::span(&fd, 1)};
    EXPECT_FALSE(idle.wait([] { return false; }));
    int error = 0;
    size = sizeof error;
    ASSERT_EQ(getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size), 0);
    EXPECT_EQ(error, 0);
    close(fd);
}
