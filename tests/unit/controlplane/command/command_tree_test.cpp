// SPDX-License-Identifier: BSD-3-Clause
#include "controlplane/command/command_tree.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "controlplane/router_catalog.h"

namespace posthaste::controlplane {
namespace {

const std::string kUuid = "00000000-0000-4000-8000-000000000001";

std::vector<std::string> names(ValueKind kind) {
    return kind == ValueKind::port     ? std::vector<std::string>{"edge0", "edge1", "fabric0"}
           : kind == ValueKind::router ? std::vector<std::string>{"r2", "r3"}
                                       : std::vector<std::string>{"secrets"};
}

std::expected<ParsedCommand, OperationError> parse(const std::vector<std::string>& words,
                                                   const NamedValues& named = {}) {
    return parse_command(commands(), names, words, named);
}

// The error of words that must be refused, as "code: message".
std::string refusal(const std::vector<std::string>& words, const NamedValues& named = {}) {
    const auto parsed = parse(words, named);
    return parsed ? "no error" : parsed.error().code + ": " + parsed.error().message;
}

TEST(command_tree, every_command_has_a_sentence_of_help_that_fits_a_line) {
    for (const Command& command : commands()) {
        EXPECT_TRUE(command.help.ends_with('.')) << command.path;
        EXPECT_LE(command.help.size(), 80U) << command.path;
    }
}

TEST(command_tree, a_wrong_word_is_named_with_what_was_meant_and_what_is_allowed) {
    EXPECT_EQ(
        refusal({"shwo", "ports"}),
        "usage: no command 'shwo'; did you mean 'show'?; allowed: agent, backup, capture, check, "
        "clear, cluster, drain, events, "
        "handover, help, lookup, policy, rekey, reload, route, router, show, tenant, top, "
        "trace, tree, undrain");
    EXPECT_EQ(refusal({"agent", "reomve", kUuid}),
              "usage: no command 'reomve' after 'agent'; did you mean 'remove'?; allowed: add, "
              "drain, owner, release, remove, undrain");
    EXPECT_EQ(refusal({"route"}), "usage: 'route' needs one of: add, remove");
    EXPECT_TRUE(refusal({}).starts_with("usage: an empty command needs one of: agent, backup"));
}

TEST(command_tree, a_wrong_value_is_named_with_what_is_allowed) {
    EXPECT_EQ(
        refusal({"lookup", "1234"}),
        "usage: AGENT: invalid value '1234'; allowed: a UUID of the form 8-4-4-4-12 hexadecimal "
        "digits, not all zero; usage: lookup AGENT");
    EXPECT_TRUE(refusal({"lookup", "00000000-0000-0000-0000-000000000000"})
                    .starts_with("usage: AGENT: invalid value"));
    EXPECT_TRUE(refusal({"show", "agents", "--limit", "0"}).starts_with("usage: --limit: invalid"));
    EXPECT_TRUE(refusal({"show", "agents", "--limit=1001"}).starts_with("usage: --limit: invalid"));
    EXPECT_TRUE(
        refusal({"show", "agents", "--limit", "-1"}).starts_with("usage: --limit: invalid"));
    EXPECT_TRUE(refusal({"show", "agents", "--limit"}).starts_with("usage: --limit needs a value"));
    EXPECT_TRUE(refusal({"show", "agents", "--limit=1", "--limit=2"})
                    .starts_with("usage: --limit is given twice"));
    EXPECT_TRUE(refusal({"show", "drops", "--all=yes"}).starts_with("usage: --all: invalid value"));
}

TEST(command_tree, a_wrong_option_is_named_with_what_was_meant) {
    EXPECT_EQ(refusal({"show", "agents", "--limt", "3"}),
              "usage: 'show agents' has no option 'limt'; did you mean 'limit'?; allowed: limit, "
              "after, port, secret, name; usage: show agents [--limit NUMBER] [--after CURSOR] "
              "[--port PORT] [--secret TEXT] [--name TEXT]");
    EXPECT_EQ(refusal({"show", "ports", "--"}),
              "usage: 'show ports' has no option ''; allowed: none; usage: show ports");
}

TEST(command_tree, what_is_missing_or_too_much_is_named) {
    EXPECT_TRUE(refusal({"agent", "drain"}).starts_with("usage: 'agent drain' needs AGENT: "));
    EXPECT_TRUE(refusal({"agent", "add", kUuid, "--port", "edge0"})
                    .starts_with("usage: 'agent add' needs --address: "));
    EXPECT_TRUE(refusal({"show", "ports", "now"})
                    .starts_with("usage: unexpected argument for 'show ports': 'now'"));
}

TEST(command_tree, an_unknown_port_or_router_is_not_found_with_the_nearest_name) {
    EXPECT_EQ(refusal({"show", "agents", "--port", "egde0"}),
              "not_found: no port 'egde0'; did you mean 'edge0'?; allowed: edge0, edge1, fabric0");
    EXPECT_EQ(refusal({"route", "add", kUuid, "paris"}),
              "not_found: no router 'paris'; allowed: r2, r3");
}

TEST(command_tree, values_are_read_from_words_and_options) {
    const auto parsed = parse({"agent",
                               "add",
                               kUuid,
                               "--port=edge1",
                               "--address",
                               "[2001:db8::7]:5000",
                               "--name",
                               "a b",
                               "--capability",
                               "x/y",
                               "--capability",
                               "z"});
    ASSERT_TRUE(parsed.has_value()) << parsed.error().message;
    EXPECT_EQ(parsed->command->path, "agent add");
    const Arguments& arguments = parsed->arguments;
    EXPECT_EQ(arguments.agent("agent").to_text(), kUuid);
    EXPECT_EQ(arguments.text("port"), "edge1");
    EXPECT_EQ(arguments.text("address"), "[2001:db8::7]:5000");
    EXPECT_FALSE(arguments.has("mac"));
    EXPECT_EQ(arguments.text("name"), "a b");
    EXPECT_EQ(arguments.texts("capability"), (std::vector<std::string>{"x/y", "z"}));
}

TEST(command_tree, named_values_are_as_good_as_words) {
    const auto parsed =
        parse({"agent", "add"},
              {{"agent", kUuid}, {"port", "edge0"}, {"address", "10.0.0.9"}, {"capability", "z"}});
    ASSERT_TRUE(parsed.has_value()) << parsed.error().message;
    EXPECT_EQ(parsed->arguments.agent("agent").to_text(), kUuid);
    EXPECT_EQ(parsed->arguments.text("address"), "10.0.0.9");
    EXPECT_TRUE(refusal({"agent", "remove", kUuid}, {{"agent", kUuid}})
                    .starts_with("usage: agent is given twice"));
}

TEST(command_tree, help_lists_the_commands_that_begin_so) {
    EXPECT_EQ(help_of(commands(), {}).value().size(), commands().size());
    const Json some = help_of(commands(), {"route"}).value();
    EXPECT_EQ(some[0]["command"], "route add AGENT ROUTER [--seconds NUMBER]");
    EXPECT_EQ(some.size(), 2U);
    EXPECT_EQ(help_of(commands(), {"rout"}).error().code, "not_found");
}

TEST(command_tree, the_description_names_every_command_and_the_existing_names) {
    const Json tree = describe_commands(commands(), names);
    ASSERT_EQ(tree["commands"].size(), commands().size());
    EXPECT_EQ(tree["commands"][0]["words"], (Json{"agent", "add"}));
    EXPECT_EQ(tree["commands"][0]["parameters"][0]["kind"], "uuid");
    EXPECT_EQ(tree["commands"][0]["options"][4]["need"], "repeated");
    EXPECT_EQ(tree["values"]["port"], (Json{"edge0", "edge1", "fabric0"}));
    EXPECT_EQ(tree["values"]["router"], (Json{"r2", "r3"}));
}

TEST(command_arguments, payloads_are_pairs_of_hexadecimal_digits) {
    const std::string most(2 * kPayloadBytesMax, 'f');
    EXPECT_TRUE(is_valid(ValueKind::payload, most));
    EXPECT_FALSE(is_valid(ValueKind::payload, most + "ff"));
    for (const char* const wrong : {"", "f", "fff", "0x", "fg", " ff"}) {
        EXPECT_FALSE(is_valid(ValueKind::payload, wrong)) << wrong;
    }
    Arguments arguments;
    arguments.add("payload", "00fFa1");
    EXPECT_EQ(arguments.bytes("payload"), (std::vector<std::uint8_t>{0x00, 0xff, 0xa1}));
    EXPECT_TRUE(arguments.bytes("other").empty());
}

TEST(command_arguments, names_hold_no_control_characters_and_have_bounds) {
    EXPECT_TRUE(is_valid(ValueKind::name, std::string(255, 'a')));
    EXPECT_FALSE(is_valid(ValueKind::name, std::string(256, 'a')));
    EXPECT_FALSE(is_valid(ValueKind::name, ""));
    EXPECT_FALSE(is_valid(ValueKind::name, "a\x1b[2J"));
    EXPECT_TRUE(is_valid(ValueKind::name, "gr\xc3\xbc\xc3\x9f"));
    EXPECT_TRUE(is_valid(ValueKind::capability, std::string(100, 'a')));
    EXPECT_FALSE(is_valid(ValueKind::capability, std::string(101, 'a')));
    EXPECT_FALSE(is_valid(ValueKind::mac, "ff:ff:ff:ff:ff:ff"));
    EXPECT_FALSE(is_valid(ValueKind::mac, "01:00:00:00:00:01"));
    EXPECT_FALSE(is_valid(ValueKind::mac, "00:00:00:00:00:00"));
}

}  // namespace
}  // namespace posthaste::controlplane
