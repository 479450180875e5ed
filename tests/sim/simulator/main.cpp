// SPDX-License-Identifier: BSD-3-Clause
// simulator SEED: executes the commands of world.h, one line of JSON each. It answers each with the
// line [SECONDS, RESULT, BYTES], and then with so many bytes that the processes have said.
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
        const Json result = world.execute(Json::parse(line));
        const std::string said = take_output();
        std::cout << Json{static_cast<double>(now()) / kSecond, result, said.size()}.dump() + '\n' +
                         said
                  << std::flush;
    }
    _exit(0);  // processes may still run
}
