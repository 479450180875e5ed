// SPDX-License-Identifier: BSD-3-Clause
// posthaste-link: carries TCP connections and standard input between agents. It needs no DPDK.
#include <sys/prctl.h>

#include <iostream>

#include "tools/daemon/log.h"
#include "tools/daemon/process.h"
#include "tools/link/base/id_list.h"
#include "tools/link/keys.h"
#include "tools/link/options.h"
#include "tools/link/program.h"

namespace posthaste::link {
namespace {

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
    return std::cout ? 0 : fail("cannot write the id; check where standard output is redirected");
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
    prepare_process(2 * options.streams_max + 100);
    if (!options.command.empty()) {
        // Else a command could read this process's memory, descriptors and variables in /proc.
        ::prctl(PR_SET_DUMPABLE, 0);
    }
    return run(options,
               options.verb == Options::Verb::connect ? Keys::Claim::if_free : Keys::Claim::never);
}

}  // namespace
}  // namespace posthaste::link

int main(int count, char** words) {
    const auto options = posthaste::link::parse_options({words + 1, words + count});
    return options ? posthaste::link::run(*options) : options.error();
}
