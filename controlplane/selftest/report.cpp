// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/selftest/report.h"

#include <algorithm>
#include <array>
#include <sstream>

namespace posthaste::controlplane::selftest {
namespace {

constexpr std::array<const char*, 4> kVerdictNames = {"ok", "skipped", "warning", "failed"};
constexpr std::size_t kReportColumns = 100;

const char* verdict_name(Verdict verdict) {
    return kVerdictNames.at(static_cast<std::size_t>(verdict));
}

std::string padded(std::string text, std::size_t width) {
    text.resize(std::max(width, text.size() + 1), ' ');
    return text;
}

// `head`, then the words of `text`. Further lines are indented as far as the first word.
std::string wrapped(const std::string& head, const std::string& text) {
    std::string lines = head;
    std::size_t column = head.size();
    std::istringstream words(text);
    for (std::string word; words >> word; column += word.size()) {
        if (column > head.size() && column + word.size() >= kReportColumns) {
            lines += '\n' + std::string(head.size(), ' ');
            column = head.size();
        } else if (column > head.size()) {
            lines += ' ';
            ++column;
        }
        lines += word;
    }
    return lines + '\n';
}

std::string spaced(std::string key) {
    std::ranges::replace(key, '_', ' ');
    return key;
}

std::string fact_text(const Json& value) {
    if (value.is_boolean()) {
        return value.get<bool>() ? "yes" : "no";
    }
    if (!value.is_structured()) {
        return value.is_string() ? value.get<std::string>() : value.dump();
    }
    std::string text;
    for (const auto& item : value.items()) {
        text += (text.empty() ? "" : ", ") + (value.is_object() ? spaced(item.key()) + " " : "") +
                fact_text(item.value());
    }
    return text;
}

// A list of objects has a line for each.
std::string facts_text(const std::string& title, const Json& facts) {
    constexpr std::size_t kKeyColumns = 20;
    std::string text = title + '\n';
    for (const auto& item : facts.items()) {
        const Json& value = item.value();
        const bool has_rows = value.is_array() && (value.empty() || value.front().is_object());
        std::string key = spaced(item.key());
        for (const Json& row : has_rows ? value : Json::array({value})) {
            text += wrapped(padded("  " + key, kKeyColumns), fact_text(row));
            key.clear();
        }
    }
    return text + '\n';
}

std::string results_text(const Json& results) {
    std::size_t subject_columns = 0;
    for (const Json& row : results) {
        subject_columns = std::max(subject_columns, fact_text(row["subject"]).size() + 2);
    }
    std::string text;
    for (const Json& row : results) {
        const std::string head = padded(row["verdict"], 9) + padded(row["check"], 14) +
                                 padded(row["subject"], subject_columns);
        text += wrapped(head, row["text"]);
        if (row.contains("cure")) {
            text += wrapped(std::string(head.size(), ' '), "Fix: " + fact_text(row["cure"]));
        }
    }
    return text + '\n';
}

}  // namespace

Json result_json(const std::string& check, const std::string& subject, const CheckResult& result) {
    Json row = {{"check", check},
                {"subject", subject},
                {"verdict", verdict_name(result.verdict)},
                {"text", result.text}};
    if (!result.cure.empty()) {
        row["cure"] = result.cure;
    }
    for (const auto& [key, value] : result.figures) {
        row[key] = value;
    }
    return row;
}

unsigned count_results(const Json& report, Verdict verdict) {
    unsigned count = 0;
    for (const Json& row : report["results"]) {
        count += row["verdict"] == verdict_name(verdict) ? 1 : 0;
    }
    return count;
}

void hide_secrets(Json& report, const std::vector<std::string>& secrets) {
    if (report.is_structured()) {
        for (Json& part : report) {
            hide_secrets(part, secrets);
        }
    } else if (report.is_string()) {
        const std::string hidden = "(hidden)";
        auto& text = report.get_ref<std::string&>();
        for (const std::string& secret : secrets) {
            for (std::size_t at = 0;
                 !secret.empty() && (at = text.find(secret, at)) != std::string::npos;
                 at += hidden.size()) {
                text.replace(at, secret.size(), hidden);
            }
        }
    }
}

std::string report_text(const Json& report) {
    std::string text = facts_text("Versions", report["versions"]) +
                       facts_text("Machine", report["machine"]) +
                       facts_text("Settings", report["settings"]);
    for (Json port : report["ports"]) {
        const std::string title = "Port " + fact_text(port["name"]);
        port.erase("name");
        text += facts_text(title, port);
    }
    if (!report["log"].empty()) {
        text += "Log of DPDK\n";
        for (const Json& line : report["log"]) {
            text += "  " + fact_text(line) + '\n';
        }
        text += '\n';
    }
    text += results_text(report["results"]) + "Selftest " + fact_text(report["outcome"]);
    for (const Verdict verdict :
         {Verdict::failed, Verdict::warning, Verdict::skipped, Verdict::ok}) {
        const unsigned count = count_results(report, verdict);
        text += (verdict == Verdict::failed ? ": " : ", ") + std::to_string(count) + " " +
                verdict_name(verdict) + (verdict == Verdict::warning && count != 1 ? "s" : "");
    }
    // Firmware and drivers choose some of these texts, and a terminal shows them.
    std::ranges::replace_if(
        text, [](unsigned char c) { return (c < ' ' && c != '\n') || c == 0x7f; }, ' ');
    return text + ".\n";
}

}  // namespace posthaste::controlplane::selftest
