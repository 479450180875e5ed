// SPDX-License-Identifier: BSD-3-Clause
// simulator SEED: executes the commands of world.h, one line of JSON each. The line "END LOOKAHEAD
// BYTES" and so many bytes call OutsideSockets::exchange() instead. Each answer is the line "TIME
// BYTES BYTES", the result, and what the processes have said.
#include <cxxabi.h>
#include <dlfcn.h>
#include <execinfo.h>
#include <sqlite3.h>
#include <unistd.h>

#include <csignal>
#include <iostream>

#include "tests/sim/simulator/calls/dpdk.h"
#include "tests/sim/simulator/world.h"

namespace {

using namespace posthaste::sim;

// It prints no addresses, since they would differ between two runs.
void tell_crash(int number) {
    const Thread* const thread = std::exchange(Thread::running, nullptr);
    std::cerr << "in " << (thread == nullptr ? "the simulator" : thread->process().name()) << '\n';
    std::array<void*, 20> calls{};
    backtrace(calls.data(), calls.size());
    for (void* const call : calls) {
        if (Dl_info found{}; dladdr(call, &found) != 0 && found.dli_sname != nullptr) {
            const char* const plain =
                abi::__cxa_demangle(found.dli_sname, nullptr, nullptr, nullptr);
            const std::string_view name = plain == nullptr ? found.dli_sname : plain;
            std::cerr << "    " << name.substr(0, name.find('(')) << '\n';
        }
    }
    _exit(128 + number);
}

std::string execute(World& world, const std::string& line) {
    if (line.starts_with('{')) {
        return world.execute(Json::parse(line)).dump();
    }
    char* rest = nullptr;
    const Time end = std::strtoull(line.c_str(), &rest, 10);
    const Time lookahead = std::strtoull(rest, &rest, 10);
    std::string datagrams(std::strtoull(rest, &rest, 10), '\0');
    std::cin.read(datagrams.data(), std::ssize(datagrams));
    return world.outside.exchange(datagrams, end, lookahead);
}

}  // namespace

// main() is the router's own.
extern "C" int __wrap_main(int count, char** arguments) {
    if (count != 2) {
        std::cerr << "usage: simulator SEED; tools/simulate runs it\n";
        return 2;
    }
    std::signal(SIGABRT, tell_crash);
    std::signal(SIGSEGV, tell_crash);
    start_dpdk();
    // SQLite would keep the locks of a killed process, since it lists them for the real one.
    sqlite3_vfs_register(sqlite3_vfs_find("unix-none"), 1);
    dice() = Dice(std::stoull(arguments[1]));
    std::ios::sync_with_stdio(false);
    World world;
    for (std::string line; std::getline(std::cin, line);) {
        const std::string result = execute(world, line);
        const std::string said = take_output();
        std::cout << now() << ' ' << result.size() << ' ' << said.size() << '\n'
                  << result + said << std::flush;
    }
    _exit(0);  // processes may still run
}
