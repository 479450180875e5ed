// SPDX-License-Identifier: BSD-3-Clause
#include "tools/link/base/id_list.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>

#include "controlplane/config/saved_text.h"
#include "controlplane/files/descriptor.h"
#include "routing/identity/credentials.h"
#include "tools/link/base/log.h"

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

tl::expected<Id, std::string> parse_id(std::string_view text) {
    const std::optional<Id> id = Id::from_text(text);
    if (text.starts_with("-----BEGIN")) {
        return tl::unexpected<std::string>(
            "this is a key, not an id; 'posthaste-link id --key-file FILE' prints its id");
    }
    if (!id) {  // The line is not shown: the wrong file may hold a secret.
        return tl::unexpected<std::string>(
            "this is no id; write one id a line, as 'posthaste-link id' prints it, and begin a "
            "comment with #");
    }
    if (!routing::is_key_id(*id)) {
        return tl::unexpected(id->to_text() +
                              " is not the id of a key, so nobody can prove it; "
                              "'posthaste-link id --key-file FILE' prints such an id");
    }
    return *id;
}

tl::expected<std::string, std::string> read_file(const std::string& path) {
    // Without O_NONBLOCK, opening a named pipe would wait for a writer.
    const controlplane::Descriptor file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));

    struct stat status {};

    if (!file.is_open() || ::fstat(file.get(), &status) != 0) {
        return tl::unexpected(error_text(errno) + "; name a file with one id a line");
    }
    const auto size = static_cast<std::size_t>(status.st_size);
    if (!S_ISREG(status.st_mode) || size > IdList::kFileBytesMax) {
        return tl::unexpected<std::string>(
            "not a regular file of at most 16 MiB; name a file with one id a line");
    }
    std::string bytes(size, '\0');
    const ssize_t count = ::read(file.get(), bytes.data(), bytes.size());
    if (count < 0) {
        return tl::unexpected(error_text(errno));
    }
    bytes.resize(static_cast<std::size_t>(count));
    return bytes;
}

}  // namespace

tl::expected<std::set<Id>, std::string> parse_ids(std::string_view bytes) {
    auto text = controlplane::saved_text(bytes);
    if (!text) {
        return tl::unexpected(text.error());
    }
    std::set<Id> ids;
    for (std::size_t number = 1; !text->empty(); ++number) {
        const std::string_view line = controlplane::take_line(*text);
        const std::string_view entry = without_wrapping(line.substr(0, line.find_first_of("#;")));
        if (entry.empty()) {
            continue;
        }
        const auto id = parse_id(entry);
        if (!id) {
            return tl::unexpected("line " + std::to_string(number) + ": " + id.error());
        }
        ids.insert(*id);
    }
    return ids;
}

tl::expected<IdList, std::string> IdList::from_file(const std::string& path) {
    auto ids = read_file(path).and_then(parse_ids);
    if (!ids) {
        return tl::unexpected(path + ": " + ids.error());
    }
    if (ids->empty()) {
        say("warning: " + path + " lists nobody; add an id a line, and send SIGHUP");
    }
    IdList list;
    list.path_ = path;
    list.ids_ = std::move(*ids);
    return list;
}

void IdList::reload() {
    if (path_.empty()) {
        return;
    }
    auto list = from_file(path_);
    if (!list) {
        say(list.error() + "; the previous list stays");
        return;
    }
    ids_ = std::move(list->ids_);
    say(path_ + ": " + counted(ids_.size(), "id"));
}

}  // namespace posthaste::link
