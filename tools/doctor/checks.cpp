// SPDX-License-Identifier: BSD-3-Clause
// The checks of the CPU, the clock, the cores and the hugepages.
#include "tools/doctor/checks.h"

#include <algorithm>

#include "controlplane/memory/hugepages.h"

namespace posthaste::tools::doctor {
namespace {

// Enough for a few cards with the default sizes of tables and rings.
constexpr unsigned kAssumedMemoryMb = 1024;

std::string missing_flags(const Machine& machine, Words flags) {
    std::erase_if(flags, [&](const std::string& flag) { return has(machine.cpu_flags, flag); });
    return join(flags);
}

Finding check_cpu(const Machine& machine) {
    if (machine.cpu_flags.empty()) {
        return {Level::warning, "cpu", "", "/proc/cpuinfo lists no features of an x86 CPU"};
    }
    const std::string cure =
        has(machine.cpu_flags, "hypervisor")
            ? "; give this virtual machine the CPU of its host (QEMU: -cpu host)"
            : "; look for a setting in the BIOS, or use a newer CPU";
    if (const auto flags = missing_flags(machine, {"ssse3", "sse4_2", "popcnt"}); !flags.empty()) {
        return {Level::problem, "cpu", "", "DPDK does not run without " + flags + cure};
    }
    if (const auto flags = missing_flags(machine, {"aes", "avx2", "bmi1", "bmi2"});
        !flags.empty()) {
        return {Level::warning, "cpu", "", "forwarding is slower without " + flags + cure};
    }
    return {Level::ok, "cpu", "", "has SSE4.2, AES, AVX2 and BMI2"};
}

Finding check_clock(const Machine& machine) {
    const std::string folder = "sys/devices/system/clocksource/clocksource0/";
    const std::string source = file_text(machine.root / folder / "current_clocksource");
    const std::string text = "the clock source is " + (source.empty() ? "unknown" : source);
    const bool is_virtual = has(machine.cpu_flags, "hypervisor");
    if (const auto flags = missing_flags(machine, {"constant_tsc", "nonstop_tsc"});
        !flags.empty() && !is_virtual) {
        return {Level::warning,
                "clock",
                "",
                "workers measure time by the TSC, but the CPU lacks " + flags +
                    "; turn power saving off in the BIOS"};
    }
    if (has({"tsc", "kvm-clock", "hyperv_clocksource_tsc_page"}, source)) {
        return {Level::ok, "clock", "", text};
    }
    if (!has(split(file_text(machine.root / folder / "available_clocksource")), "tsc")) {
        return {Level::warning,
                "clock",
                "",
                text +
                    "; the kernel does not offer the TSC, by which workers measure time; its log "
                    "says why",
                {"dmesg | grep -i tsc"}};
    }
    Words commands = add_kernel_parameters("clock", "clocksource=tsc");
    commands.insert(commands.begin(), "echo tsc > /" + folder + "current_clocksource");
    return {Level::warning, "clock", "", text + ", which is slower to read than tsc", commands};
}

Finding check_isolation(const Machine& machine, const std::set<unsigned>& workers) {
    if (std::ranges::includes(machine.isolated, workers)) {
        return {Level::ok, "cores", "", "isolated for workers: " + core_list(workers)};
    }
    if (workers.contains(0)) {
        return {Level::warning,
                "cores",
                "",
                "a worker is on core 0, which the kernel needs; list 0 first in [eal] cores, or "
                "not at all"};
    }
    std::set<unsigned> all = machine.isolated;
    std::set<unsigned> shared;
    for (const unsigned core : workers) {
        if (all.insert(core).second) {
            shared.insert(core);
        }
    }
    std::set<unsigned> others = machine.online;
    std::erase_if(others, [&](unsigned core) { return all.contains(core); });
    return {Level::warning,
            "cores",
            "",
            "not isolated: " + core_list(shared) +
                "; other programs interrupt a worker there; reboot after these commands",
            add_kernel_parameters("cores",
                                  "isolcpus=" + core_list(all) + " nohz_full=" + core_list(all) +
                                      " irqaffinity=" + core_list(others))};
}

bool check_online(const Machine& machine, const Needs& needs, Findings& findings) {
    const std::size_t before = findings.size();
    for (const unsigned core : needs.cores) {
        if (machine.online.contains(core)) {
            continue;
        }
        const std::string name = "core " + std::to_string(core);
        const std::string file = "sys/devices/system/cpu/cpu" + std::to_string(core) + "/online";
        if (is_present(machine.root / file)) {
            findings.push_back(
                {Level::problem, "cores", "", name + " is offline", {"echo 1 > /" + file}});
        } else {
            findings.push_back(
                {Level::problem,
                 "cores",
                 "",
                 "there is no " + name + "; choose [eal] cores from " + core_list(machine.online)});
        }
    }
    return findings.size() == before;
}

// Without [eal] cores the router takes the first cores that are not isolated.
Finding check_default_cores(const Machine& machine, const Needs& needs) {
    const std::size_t threads = needs.workers + std::size_t{1};
    if (machine.online.size() < threads) {
        return {Level::problem,
                "cores",
                "",
                std::to_string(threads) + " are needed, but the machine has " +
                    std::to_string(machine.online.size()) +
                    "; set fewer workers, or share_cores = yes in [eal]"};
    }
    const std::vector<unsigned> chosen = machine.choose_cores(needs.workers);
    return {
        machine.online.size() < threads + machine.isolated.size() ? Level::problem : Level::warning,
        "cores",
        "",
        "workers use isolated cores only if the file lists them; set [eal] cores" +
            (chosen.size() == threads ? " = " + core_list({chosen.begin(), chosen.end()}) : "")};
}

void check_cores(const Machine& machine, const Needs& needs, Findings& findings) {
    if (!check_online(machine, needs, findings)) {
        return;
    }
    const auto cores = needs.path.empty() ? machine.choose_cores(needs.workers) : needs.cores;
    if (needs.share_cores || cores.size() == 1) {
        findings.push_back(
            {Level::note, "cores", "", "the threads share cores, so none needs to be isolated"});
        return;
    }
    if (cores.empty()) {
        findings.push_back(check_default_cores(machine, needs));
        return;
    }
    const std::set<unsigned> workers(cores.begin() + 1, cores.end());
    findings.push_back(check_isolation(machine, workers));
    for (const unsigned core : workers) {
        for (const unsigned sibling : machine.siblings(core)) {
            if (sibling > core && workers.contains(sibling)) {
                findings.push_back({Level::warning,
                                    "cores",
                                    "",
                                    "the workers on " + core_list({core, sibling}) +
                                        " share one physical core; choose other [eal] cores",
                                    {"lscpu --extended"}});
            }
        }
    }
}

std::optional<unsigned> available_mb(const Machine& machine) {
    for (const std::string& line : split(file_text(machine.root / "proc/meminfo"), "\n")) {
        if (const Words row = split(line); row.size() > 1 && row[0] == "MemAvailable:") {
            const auto kilobytes = number_of(row[1]);
            return kilobytes ? std::optional(*kilobytes / 1024) : std::nullopt;
        }
    }
    return std::nullopt;
}

Finding check_free_hugepages(const Machine& machine, const Needs& needs) {
    if (!needs.hugepages) {
        const bool has_card = std::ranges::any_of(needs.ports, [](const PortNeeds& port) {
            return port.device.pci() || !port.device.pci_parts().empty();
        });
        return has_card ? Finding{Level::problem,
                                  "hugepages",
                                  "",
                                  "network cards need them; set hugepages = yes in [eal]"}
                        : Finding{Level::ok, "hugepages", "", "the file needs none"};
    }
    const std::string folder = "sys/kernel/mm/hugepages";
    const auto sizes = controlplane::read_hugepages(machine.root / folder);
    std::uint64_t free_mb = 0;
    for (const controlplane::HugepageSize& size : sizes) {
        free_mb += size.kilobytes * size.free / 1024;
    }
    const bool is_known = needs.memory_mb != 0;
    const unsigned needed_mb = is_known ? needs.memory_mb : kAssumedMemoryMb;
    const std::string text = std::to_string(free_mb) + " MB are free, " +
                             std::to_string(needed_mb) +
                             (is_known ? " MB are needed" : " MB are enough for a small router");
    if (free_mb >= needed_mb) {
        return {Level::ok, "hugepages", "", text};
    }
    if (needs.is_running) {
        return {Level::note,
                "hugepages",
                "",
                text + "; the router is running, and its pages are not counted"};
    }
    const Level level =
        is_known || (!needs.path.empty() && free_mb == 0) ? Level::problem : Level::warning;
    if (sizes.empty()) {
        return {level,
                "hugepages",
                "",
                "this kernel has none; software ports work with hugepages = no in [eal]"};
    }
    // Pages that other programs use stay reserved.
    const std::string file = folder + "/hugepages-2048kB/nr_hugepages";
    const std::string pages = std::to_string(number_of(file_text(machine.root / file)).value_or(0) +
                                             (needed_mb - free_mb + 1) / 2);
    const Words commands = {"echo " + pages + " > /" + file};
    if (needed_mb - free_mb > available_mb(machine).value_or(needed_mb)) {
        return {level,
                "hugepages",
                "",
                text + ", more than the available memory; set a lower agents_max or memory_mb"};
    }
    if (is_for_service(machine, needs)) {
        return {Level::note,
                "hugepages",
                "",
                text + "; the service reserves them at its start, or:",
                commands};
    }
    return {level, "hugepages", "", text, commands};
}

}  // namespace

bool is_for_service(const Machine& machine, const Needs& needs) {
    return (needs.path.empty() || needs.path == kDefaultConfig) &&
           is_present(machine.root / "lib/systemd/system/posthaste.service");
}

Words add_kernel_parameters(const std::string& topic, const std::string& parameters) {
    return {"echo " + shell_word("GRUB_CMDLINE_LINUX=\"$GRUB_CMDLINE_LINUX " + parameters + "\"") +
                " > /etc/default/grub.d/posthaste-" + topic + ".cfg",
            "update-grub"};
}

Findings examine(const Machine& machine, const Needs& needs) {
    Findings findings;
    if (needs.is_checked) {
        findings.push_back({Level::ok,
                            "config",
                            needs.path,
                            "valid; for the cards of the whole machine use --all"});
    } else if (!needs.path.empty()) {
        findings.push_back({Level::warning,
                            "config",
                            needs.path,
                            "posthaste cannot be run, so wrong keys are not found and the memory "
                            "is not computed; put it in PATH"});
    }
    findings.push_back(check_cpu(machine));
    findings.push_back(check_clock(machine));
    check_cores(machine, needs, findings);
    findings.push_back(check_free_hugepages(machine, needs));
    check_cards(machine, needs, findings);
    check_interfaces(machine, needs, findings);
    return findings;
}

}  // namespace posthaste::tools::doctor
