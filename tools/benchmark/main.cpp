// SPDX-License-Identifier: BSD-3-Clause
// posthaste-bench: measures parts of the router and their rivals in the same run.
#include <CLI/CLI.hpp>
#include <cstdio>
#include <string>

#include "controlplane/process/help_formatter.h"
#include "controlplane/process/version.h"
#include "tools/benchmark/common/pages.h"
#include "tools/benchmark/forward/forward.h"
#include "tools/benchmark/lookup/lookup_bench.h"
#include "tools/benchmark/policy/policy_bench.h"

int main(int argc, char** argv) {
    using namespace posthaste::tools;
    CLI::App app(
        "Measures the router on this machine. Compare figures of one run only: each is the "
        "median of several repetitions, which alternate with those of a baseline.",
        "posthaste-bench");
    posthaste::controlplane::HelpFormatter::install(app);
    app.set_version_flag("-V,--version",
                         "posthaste-bench " + std::string(posthaste::controlplane::version()));
    app.require_subcommand(1);
    ForwardOptions forward;
    add_forward(app, forward);
    LookupOptions lookup;
    add_lookup(app, lookup);
    PolicyBenchOptions policies;
    add_policies(app, policies);
    try {
        app.parse(argc, argv);
    } catch (const CLI::ParseError& error) {
        const int code = app.exit(error);
        return code == 0 ? 0 : 2;
    }
    if (forward.hugepages || lookup.hugepages) {
        have_malloc_use_hugepages(argv);
    }
    const auto report = app.got_subcommand("policy")   ? run_policies(policies)
                        : app.got_subcommand("lookup") ? run_lookup(lookup)
                                                       : run_forward(forward);
    if (!report.has_value()) {
        std::fprintf(stderr, "posthaste-bench: %s\n", report.error().c_str());
        return 1;
    }
    std::fputs(report->c_str(), stdout);
    return 0;
}
