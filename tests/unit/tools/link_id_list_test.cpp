// SPDX-License-Identifier: BSD-3-Clause
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "tools/link/base/id_list.h"

namespace posthaste::link {
namespace {

const std::string kFirst = "50484706-86e3-8061-9c98-9d5f92a202dd";
const std::string kSecond = "504821b0-b926-8844-9ede-aec04d0ba01f";

std::set<Id> ids_in(const std::string& text) {
    std::set<Id> ids;
    for (const auto& [id, comment] : parse_ids(text).comments) {
        ids.insert(id);
    }
    return ids;
}

TEST(LinkIdList, reads_files_as_people_save_them) {
    const std::set<Id> both = {*Id::from_text(kFirst), *Id::from_text(kSecond)};
    for (const std::string& text : {
             kFirst + "\n" + kSecond,
             "\xef\xbb\xbf" + kFirst + "\r\n" + kSecond + "\r\n\x1a",
             kFirst + "\r" + kSecond + "\r",
             "# callers\n\n  " + kFirst + "\t# Ada\n" + kSecond + " ; build host\n" + kFirst,
             "\"" + kFirst + "\",\n\u201c" + kSecond + "\u201d\u00a0\n,,\n",
             kFirst + "\n\xef\xbb\xbf{504821B0-B926-8844-9EDE-AEC04D0BA01F}",
         }) {
        EXPECT_EQ(ids_in(text), both) << text;
        EXPECT_EQ(parse_ids(text).error, "") << text;
    }
}

TEST(LinkIdList, an_id_in_a_comment_is_not_listed) {
    EXPECT_EQ(ids_in("#" + kFirst + "\n; " + kSecond), std::set<Id>());
}

TEST(LinkIdList, what_follows_an_id_is_its_comment) {
    for (const char* const rest : {" build host",
                                   "\t# build host\r\n",
                                   ";build host",
                                   "\",\"build host\"",
                                   "\u00a0build host # old"}) {
        EXPECT_EQ(parse_ids(kFirst + rest).comments[*Id::from_text(kFirst)], "build host") << rest;
    }
}

TEST(LinkIdList, a_wrong_file_still_tells_who_is_listed) {
    std::string wide = "\xff\xfe";
    for (const char byte : kFirst + "\r\n#" + kSecond) {
        wide += {byte, '\0'};
    }
    for (const std::string& text : {wide, "typo\n" + kFirst + "\n" + kSecond + "x"}) {
        EXPECT_EQ(ids_in(text), std::set{*Id::from_text(kFirst)});
        EXPECT_NE(parse_ids(text).error, "");
    }
}

TEST(LinkIdList, an_error_names_line_and_cause) {
    const auto error = [](const std::string& text) { return parse_ids(text).error; };
    EXPECT_TRUE(error("\r\n\r\n" + kFirst.substr(1)).starts_with("line 3: invalid id"));
    EXPECT_TRUE(error(kFirst + " " + kSecond).starts_with("line 1: several ids"));
    EXPECT_TRUE(error("-----BEGIN PUBLIC KEY-----").starts_with("line 1: this is a key"));
    EXPECT_NE(error("6ba7b810-9dad-41d1-80b4-00c04fd430c8").find("not the id of a key"),
              std::string::npos);
    EXPECT_TRUE(error({'\xff', '\xfe', '5', '\0'}).starts_with("line 1: not printable UTF-8"));
}

}  // namespace
}  // namespace posthaste::link
