// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/backup.h"

#include <fcntl.h>
#include <grp.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <set>

#include "routing/base/hex_text.h"
#include "tools/ctl/frame_output.h"
#include "tools/ctl/render.h"
#include "tools/ctl/tar.h"

namespace posthaste::tools {

namespace {

using Written = std::expected<void, Result>;

std::unexpected<Result> backup_failure(const Settings& settings, const std::string& message) {
    return std::unexpected(failure(settings, kExitFailed, controlplane::code::failed, message));
}

// The files have no folders in the archive, so that it can be unpacked anywhere.
TarEntry entry_of(const Json& start, const Json& file) {
    TarEntry entry{.name = std::filesystem::path(file.at("path").get<std::string>()).filename(),
                   .bytes = file.at("bytes").get<std::uint64_t>(),
                   .modified_s = static_cast<std::uint64_t>(std::time(nullptr)),
                   .uid = start.at("uid").get<std::uint32_t>(),
                   .gid = start.at("gid").get<std::uint32_t>()};
    const passwd* const user = ::getpwuid(entry.uid);
    const group* const users = ::getgrgid(entry.gid);
    entry.user = user == nullptr ? "" : user->pw_name;
    entry.group = users == nullptr ? "" : users->gr_name;
    return entry;
}

Written write_archive(RouterClient& router,
                      const Json& start,
                      const std::string& path,
                      const Settings& settings) {
    FrameOutput output(path);
    const auto incomplete = [&] {
        return backup_failure(
            settings, output.error().empty() ? "the backup was interrupted" : output.error());
    };
    std::set<std::string> names;
    for (const Json& file : start.at("files")) {
        TarEntry entry = entry_of(start, file);
        while (!names.insert(entry.name).second) {
            entry.name += ".1";  // another folder has a file of this name
        }
        const auto header = tar_header(entry);
        if (!header) {
            return backup_failure(settings, header.error());
        }
        output.write(*header);
        for (std::uint64_t bytes = 0; bytes < entry.bytes;) {
            if (!output.is_complete()) {
                return incomplete();
            }
            const auto answer = router.ask_on();
            if (!answer || !(*answer)["ok"].get<bool>()) {
                return std::unexpected(failure_of(answer, settings));
            }
            const std::string data =
                routing::bytes_of_hex(answer->at("data").at("data").get<std::string>());
            output.write(data);
            bytes += data.size();
        }
        output.write(tar_padding(entry.bytes));
    }
    output.write(tar_end());
    return output.is_complete() ? Written() : incomplete();
}

// Writes beside `path`, and renames the file when it is complete.
Written write_archive_file(RouterClient& router,
                           const Json& start,
                           const std::string& path,
                           const Settings& settings) {
    const auto cannot_write = [&] {
        return backup_failure(settings, "cannot write " + path + ": " + std::strerror(errno));
    };
    std::string partial = path + ".partial-" + std::string(6, 'X');
    const controlplane::Descriptor file(::mkostemp(partial.data(), O_CLOEXEC));
    if (!file.is_open()) {
        return cannot_write();
    }
    Written written = write_archive(router, start, partial, settings);
    if (written && (::fsync(file.get()) != 0 || std::rename(partial.c_str(), path.c_str()) != 0)) {
        written = cannot_write();
    }
    if (!written) {
        ::unlink(partial.c_str());
    }
    return written;
}

}  // namespace

Result run_backup(RouterClient& router,
                  const std::vector<std::string>& words,
                  const Settings& settings) {
    const std::string path = words.size() > 1 ? words[1] : "-";
    if (words.size() > 2 || path.empty() || path.starts_with("--") ||
        (path == "-" && ::isatty(STDOUT_FILENO) == 1)) {
        return failure(settings,
                       kExitUsage,
                       controlplane::code::usage,
                       "backup writes a tar archive; use backup FILE, or a pipe");
    }
    if (struct stat about{}; path != "-" && ::lstat(path.c_str(), &about) == 0) {
        return backup_failure(settings, path + " exists; a backup never overwrites a file").error();
    }
    // Standard output may be the archive, so errors go to standard error then.
    Settings for_errors = settings;
    for_errors.json = settings.json && path != "-";
    const auto answer =
        router.ask({"backup"}, std::max(settings.timeout_ms, controlplane::kOngoingMsMax));
    if (!answer || !(*answer)["ok"].get<bool>()) {
        return failure_of(answer, for_errors);
    }
    const Json& start = (*answer)["data"];
    const Written written = path == "-" ? write_archive(router, start, path, for_errors)
                                        : write_archive_file(router, start, path, for_errors);
    router.disconnect();  // ends the command in the router
    if (!written || path == "-") {
        return written ? Result{} : written.error();
    }
    const Json shown = {
        {"file", path}, {"router", start.at("router")}, {"files", start.at("files")}};
    return {kExitOk, settings.json ? json_text(shown, settings) : render({}, shown, false), {}};
}

}  // namespace posthaste::tools
