// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/base/id_list.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <format>

#include "controlplane/config/saved_text.h"
#include "controlplane/files/descriptor.h"
#include "routing/identity/credentials.h"
#include "tools/daemon/log.h"

namespace posthaste::link {

namespace {

// What editors, spreadsheets and web pages put around an id.
std::string_view without_wrapping(std::string_view text) {
    constexpr std::array<std::string_view, 15> kMarks = {" ",
                                                         "\t",
                                                         "\"",
                                                         "'",
                                                         ",",
                                                         "{",
                                                         "}",
                                                         "\x1a",
                                                         "\u00a0",
                                                         "\u200b",
                                                         "\ufeff",
                                                         "\u2018",
                                                         "\u2019",
                                                         "\u201c",
                                                         "\u201d"};
    for (std::size_t before = 0; before != text.size();) {
        before = text.size();
        for (const std::string_view mark : kMarks) {
            text.remove_prefix(text.starts_with(mark) ? mark.size() : 0);
            text.remove_suffix(text.ends_with(mark) ? mark.size() : 0);
        }
    }
    return text;
}

std::expected<Id, std::string> parse_id(std::string_view text) {
    const std::optional<Id> id = Id::from_text(text);
    if (text.starts_with("-----BEGIN")) {
        return std::unexpected<std::string>(
            "this is a key, not an id; 'posthaste-link id --key-file FILE' prints its id");
    }
    if (!id) {  // The line is not shown: the wrong file may hold a secret.
        return std::unexpected<std::string>(
            "invalid id; write one id per line, as 'posthaste-link id' prints it, and begin a "
            "comment with #");
    }
    if (!routing::is_key_id(*id)) {
        return std::unexpected(id->to_text() +
                               " is not the id of a key, so it cannot be authenticated; "
                               "'posthaste-link id --key-file FILE' prints such an id");
    }
    return *id;
}

// Removes the first word from the text, and returns it.
std::string_view take_word(std::string_view& text) {
    // A no-break space begins with 0xc2.
    const std::size_t end = std::min(text.find_first_of(" \t,\xc2"), text.size());
    const std::string_view word = without_wrapping(text.substr(0, end));
    text = without_wrapping(text.substr(std::max<std::size_t>(end, 1)));
    return word;
}

std::expected<void, std::string> parse_line(std::string_view line, std::map<Id, std::string>& ids) {
    constexpr std::size_t kCommentMax = 100;
    const std::size_t mark = line.find_first_of("#;");
    std::string_view rest = without_wrapping(line.substr(0, mark));
    if (rest.empty()) {
        return {};
    }
    const auto id = parse_id(take_word(rest));
    const std::string_view comment =
        rest.empty() && mark != line.npos ? without_wrapping(line.substr(mark + 1)) : rest;
    while (id && !rest.empty()) {
        if (Id::from_text(take_word(rest))) {
            return std::unexpected<std::string>("several ids on one line; write one id per line");
        }
    }
    return id.transform(
        [&](const Id& found) { ids.try_emplace(found, comment.substr(0, kCommentMax)); });
}

std::expected<std::string, std::string> read_file(const std::string& path) {
    // Without O_NONBLOCK, opening a named pipe would wait for a writer.
    const controlplane::Descriptor file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));

    struct stat status {};

    if (!file.is_open() || ::fstat(file.get(), &status) != 0) {
        return std::unexpected(error_text(errno) + "; specify a file with one id per line");
    }
    const auto size = static_cast<std::size_t>(status.st_size);
    if (!S_ISREG(status.st_mode) || size > IdList::kFileBytesMax) {
        return std::unexpected<std::string>(
            "not a regular file of at most 16 MiB; specify a file with one id per line");
    }
    std::string bytes(size, '\0');
    const ssize_t count = ::read(file.get(), bytes.data(), bytes.size());
    if (count < 0) {
        return std::unexpected(error_text(errno));
    }
    bytes.resize(static_cast<std::size_t>(count));
    return bytes;
}

}  // namespace

ParsedIds parse_ids(std::string_view bytes) {
    using namespace std::string_view_literals;
    ParsedIds parsed;
    for (std::size_t number = 1; !bytes.empty(); ++number) {
        const std::string_view line = controlplane::take_line(bytes);
        auto taken = parse_line(line, parsed.comments);
        if (!taken && line.find_first_of("\0\xfe\xff"sv) != line.npos) {
            // Ids are ASCII, so even such a line tells who is still listed after a reload.
            std::string ascii(line);
            std::erase_if(ascii, [](char byte) { return static_cast<signed char>(byte) <= 0; });
            static_cast<void>(parse_line(ascii, parsed.comments));
            taken = std::unexpected(std::string(controlplane::kNotPrintableUtf8));
        }
        if (!taken && parsed.error.empty()) {
            parsed.error = std::format("line {}: {}", number, taken.error());
        }
    }
    return parsed;
}

std::expected<IdList, std::string> IdList::from_file(const std::string& path) {
    if (path.empty()) {
        return IdList();
    }
    auto parsed = read_file(path).transform(parse_ids);
    if (!parsed || !parsed->error.empty()) {
        return std::unexpected(path + ": " + (parsed ? parsed->error : parsed.error()));
    }
    IdList list;
    list.path_ = path;
    list.ids_ = std::move(parsed->comments);
    list.warn_if_empty();
    return list;
}

std::string IdList::describe(const Id& id) const {
    const auto found = ids_.find(id);
    return id.to_text() +
           (found != ids_.end() && !found->second.empty() ? " (" + found->second + ")" : "");
}

void IdList::reload() {
    if (path_.empty()) {
        return;
    }
    auto parsed = read_file(path_).transform(parse_ids);
    if (!parsed) {
        say(path_ + ": " + parsed.error() + "; the previous list remains in use");
        return;
    }
    if (!parsed->error.empty()) {
        say(path_ + ": " + parsed->error + "; only the ids that could be read are listed now");
    }
    ids_ = std::move(parsed->comments);
    warn_if_empty();
    say(path_ + ": " + counted(ids_.size(), "id"));
}

void IdList::warn_if_empty() const {
    if (ids_.empty()) {
        say("warning: " + path_ + " lists no ids; add one id per line, and send SIGHUP");
    }
}

}  // namespace posthaste::link
