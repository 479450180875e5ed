// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/peers/peer_message.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "controlplane/command/protocol.h"

namespace posthaste::controlplane {

namespace {

constexpr std::size_t kFindingTextMax = 240;

bool fits_a_datagram(const Json& object) {
    return 1 + to_line(object).size() <= kPeerMessageBytesMax;
}

Json object_of(const ReportQuestion& question) {
    return {{"kind", "ask"},
            {"asked_ms", question.asked_ms},
            {"findings", question.wants_findings},
            {"settings", question.known_settings}};
}

constexpr const char* kTextLeftOut = "see its check";

void put_findings(RouterFindings findings, Json& object) {
    std::erase_if(findings, std::mem_fn(&RouterFinding::is_advice));
    std::ranges::stable_sort(findings, std::greater{}, &RouterFinding::fails_cluster_check);
    Json& rows = object["findings"] = Json::array();
    for (const RouterFinding& finding : findings) {
        rows.push_back({{"code", finding.code},
                        {"critical", finding.is_critical},
                        {"fails", finding.fails_cluster_check},
                        {"text", finding.text.substr(0, kFindingTextMax)}});
        if (fits_a_datagram(object)) {
            continue;
        }
        if (rows.size() == 1) {
            rows.back()["text"] = kTextLeftOut;  // the verdict must arrive
        } else {
            rows.erase(rows.size() - 1);
        }
        break;
    }
}

// Advice has its own key, since the receiver treats every row of "findings" as an alert.
void put_findings_and_advice(const RouterFindings& findings, Json& object) {
    RouterFindings advice = findings;
    std::erase_if(advice, std::not_fn(&RouterFinding::is_advice));
    const auto row_of = [](const RouterFinding& each, const std::string& text) {
        return Json{{"code", each.code}, {"text", text.substr(0, kFindingTextMax)}};
    };
    if (!advice.empty()) {
        object["advice"].push_back(row_of(advice.front(), kTextLeftOut));
    }
    put_findings(findings, object);
    for (std::size_t i = 0; i < advice.size(); ++i) {
        Json longer = object;
        longer["advice"][i] = row_of(advice[i], advice[i].text);
        if (!fits_a_datagram(longer)) {
            longer["advice"][i] = row_of(advice[i], kTextLeftOut);
        }
        if (!fits_a_datagram(longer)) {
            break;
        }
        object = std::move(longer);
    }
}

Json object_of(const PeerReport& report) {
    Json object = {{"kind", "report"},
                   {"asked_ms", report.asked_ms},
                   {"tenants", report.tenants.rules},
                   {"secrets", report.tenants.secrets},
                   {"access", report.tenants.access},
                   {"settings", report.settings},
                   {"served", report.served}};
    if (report.awaits_peers) {
        object["awaits_peers"] = true;
    }
    if (report.findings) {
        put_findings_and_advice(*report.findings, object);
        return object;
    }
    for (const routing::IpAddress& master : report.polled) {
        Json longer = object;
        longer["polled"].push_back(master.to_text());
        if (fits_a_datagram(longer)) {
            object = std::move(longer);
        }
    }
    return object;
}

// Each number has the id of a key above its 32-bit hash.
Json object_of(const SettingsAnswer& answer) {
    Json keys = Json::array();
    for (const auto& [id, hash] : answer.settings) {
        keys.push_back(std::uint64_t{id} << 32 | hash);
    }
    return {{"kind", "settings"}, {"keys", std::move(keys)}};
}

Json object_of(const NameQuestion& question) {
    return {{"kind", "ask-name"}, {"agent", question.agent.to_text()}};
}

Json object_of(const NameAnswer& answer) {
    Json object = {{"kind", "name"}, {"agent", answer.agent.to_text()}, {"name", answer.name}};
    if (!fits_a_datagram(object)) {  // JSON writes a control character as six bytes
        object["name"] = answer.name.substr(0, kPeerMessageBytesMax / 8);
    }
    return object;
}

Json object_of(const SecretsQuestion& question) {
    return {{"kind", "ask-secrets"}, {"round", question.round}, {"ids", question.ids}};
}

Json object_of(const SecretsAnswer& answer) {
    Json rows = Json::array();
    for (const SecretNote& note : answer.notes) {
        rows.push_back(Json::array({note.id, std::to_underlying(note.state), note.age_ms}));
    }
    return {{"kind", "secrets"}, {"round", answer.round}, {"notes", std::move(rows)}};
}

bool is_list_of_numbers(const Json& list) {
    return list.is_array() && std::ranges::all_of(list, &Json::is_number_unsigned);
}

std::optional<PeerMessage> secrets_question_in(Json& object) {
    if (!object["round"].is_number_unsigned() || !is_list_of_numbers(object["ids"]) ||
        object["ids"].size() > kSecretsPerMessage) {
        return std::nullopt;
    }
    return SecretsQuestion{object["round"].get<std::uint64_t>(),
                           object["ids"].get<std::vector<std::uint64_t>>()};
}

std::optional<PeerMessage> secrets_answer_in(Json& object) {
    if (!object["round"].is_number_unsigned()) {
        return std::nullopt;
    }
    SecretsAnswer answer{object["round"].get<std::uint64_t>(), {}};
    for (const Json& row : object["notes"]) {
        if (!is_list_of_numbers(row) || row.size() < 3 ||
            row[1].get<std::uint64_t>() > std::to_underlying(SecretState::refused)) {
            return std::nullopt;
        }
        answer.notes.push_back({row[0].get<std::uint64_t>(),
                                static_cast<SecretState>(row[1].get<std::uint8_t>()),
                                row[2].get<std::uint64_t>()});
    }
    return answer;
}

std::string text_at(Json& object, const char* key) {
    return object[key].is_string() ? object[key].get<std::string>() : std::string();
}

std::optional<PeerMessage> settings_in(Json& object) {
    SettingsAnswer answer;
    for (const Json& key : object["keys"]) {
        if (!key.is_number_unsigned()) {
            return std::nullopt;
        }
        const auto number = key.get<std::uint64_t>();
        answer.settings[static_cast<std::uint16_t>(number >> 32)] =
            static_cast<std::uint32_t>(number);
    }
    return answer;
}

std::optional<PeerMessage> report_of(Json& object) {
    const auto is_number = [](const Json& value) { return value.is_number_unsigned(); };
    if (!is_number(object["asked_ms"]) || !is_number(object["tenants"]) ||
        !is_number(object["secrets"]) || !is_number(object["access"]) ||
        !is_number(object["settings"]) || !is_list_of_numbers(object["served"])) {
        return std::nullopt;
    }
    PeerReport report;
    object["asked_ms"].get_to(report.asked_ms);
    object["tenants"].get_to(report.tenants.rules);
    object["secrets"].get_to(report.tenants.secrets);
    object["access"].get_to(report.tenants.access);
    object["settings"].get_to(report.settings);
    object["served"].get_to(report.served);
    report.awaits_peers = object["awaits_peers"] == true;
    for (const Json& text : object["polled"]) {
        if (const auto master =
                routing::IpAddress::from_text(text.is_string() ? text.get<std::string>() : "")) {
            report.polled.push_back(*master);
        }
    }
    if (!object["findings"].is_array()) {
        return report;
    }
    report.findings.emplace();
    for (Json& row : object["findings"]) {
        if (!row.is_object()) {
            return std::nullopt;
        }
        const bool is_critical = row["critical"] == true;
        report.findings->push_back({.code = text_at(row, "code"),
                                    .text = text_at(row, "text"),
                                    .is_critical = is_critical,
                                    .fails_cluster_check = is_critical || row["fails"] == true});
    }
    for (Json& row : object["advice"]) {
        if (!row.is_object()) {
            return std::nullopt;
        }
        report.findings->push_back(
            {.code = text_at(row, "code"), .text = text_at(row, "text"), .is_advice = true});
    }
    return report;
}

}  // namespace

std::string encode_peer_message(const PeerMessage& message) {
    return kPeerTopic + to_line(std::visit([](const auto& of) { return object_of(of); }, message));
}

std::optional<PeerMessage> decode_peer_message(std::string_view text) {
    Json object =
        text.starts_with(kPeerTopic) ? Json::parse(text.substr(1), nullptr, false) : Json();
    if (!object.is_object()) {
        return std::nullopt;
    }
    const std::string kind = text_at(object, "kind");
    if (kind == "ask" && object["asked_ms"].is_number_unsigned() &&
        object["settings"].is_number_unsigned()) {
        return ReportQuestion{object["asked_ms"].get<std::uint64_t>(),
                              object["findings"] == true,
                              object["settings"].get<std::uint64_t>()};
    }
    if (kind == "settings") {
        return settings_in(object);
    }
    if (kind == "report") {
        return report_of(object);
    }
    if (kind == "ask-secrets") {
        return secrets_question_in(object);
    }
    if (kind == "secrets") {
        return secrets_answer_in(object);
    }
    const auto agent = routing::AgentId::from_text(text_at(object, "agent"));
    if (kind == "ask-name" && agent) {
        return NameQuestion{*agent};
    }
    if (kind == "name" && agent) {
        return NameAnswer{*agent, text_at(object, "name")};
    }
    return std::nullopt;
}

}  // namespace posthaste::controlplane
