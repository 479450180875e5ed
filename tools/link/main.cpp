// SPDX-License-Identifier: BSD-3-Clause
// posthaste-link: carries TCP connections and standard input between agents. It needs no DPDK.
#include <fcntl.h>
#include <malloc.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <iostream>

#include "tools/link/base/id_list.h"
#include "tools/link/base/log.h"
#include "tools/link/keys.h"
#include "tools/link/options.h"
#include "tools/link/program.h"

namespace posthaste::link {
namespace {

void prepare_process(std::size_t streams_max) {
    // A socket must not get the number of a standard file that the parent has closed.
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; ++fd) {
        if (::fcntl(fd, F_GETFD) < 0) {
            ::open("/dev/null", O_RDWR);
        }
    }
    std::signal(SIGPIPE, SIG_IGN);
    rlimit files{};
    if (::getrlimit(RLIMIT_NOFILE, &files) == 0) {
        files.rlim_cur = std::clamp<rlim_t>(2 * streams_max + 100, files.rlim_cur, files.rlim_max);
        ::setrlimit(RLIMIT_NOFILE, &files);
    }
    // Else each long message would take its buffers from the kernel, and give them back.
    ::mallopt(M_TRIM_THRESHOLD, 8 << 20);
}

int fail(const std::string& text) {
    say(text);
    return 1;
}

int print_id(const std::string& key_file) {
    const auto key = read_key(key_file);
    if (!key) {
        return fail(key.error());
    }
    std::cout << id_of(ph_key_id(key->public_key)).to_text() << std::endl;
    return std::cout ? 0 : fail("cannot write the id; check where standard output leads");
}

int run(Options options, Keys::Claim claim) {
    auto keys = Keys::open(options.agent.key_file, claim);
    if (!keys) {
        return fail(keys.error());
    }
    auto credentials = Credentials::make(keys->own, keys->owner);
    if (!credentials) {
        return fail(credentials.error());
    }
    const Program::Result result =
        Program(options, std::move(*keys), std::move(*credentials)).run();
    if (result.needs_id_of_file) {
        return run(options, Keys::Claim::always);
    }
    options.address = result.listen_again;
    return result.listen_again ? run(options, Keys::Claim::never) : result.status;
}

int run(const Options& options) {
    if (options.only_checks) {
        const auto list = IdList::from_file(options.list_file);
        return list ? 0 : fail(list.error());
    }
    if (options.verb == Options::Verb::id) {
        return print_id(options.agent.key_file);
    }
    prepare_process(options.streams_max);
    if (!options.command.empty()) {
        // Else a command could read the key and all variables of this process in /proc.
        ::prctl(PR_SET_DUMPABLE, 0);
    }
    return run(options,
               options.verb == Options::Verb::connect ? Keys::Claim::if_free
                                                      : Keys::Claim::as_second_agent);
}

}  // namespace
}  // namespace posthaste::link

int main(int count, char** words) {
    const auto options = posthaste::link::parse_options({words + 1, words + count});
    return options ? posthaste::link::run(*options) : options.error();
}
