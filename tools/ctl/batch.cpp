// SPDX-License-Identifier: BSD-3-Clause
#include "tools/ctl/batch.h"

#include <iostream>
#include <string>
#include <utility>

#include "routing/base/text.h"
#include "tools/ctl/command.h"
#include "tools/ctl/text.h"
#include "tools/ctl/words.h"

namespace posthaste::tools {

namespace {

// Reads lines that end with LF, CR LF or CR. It reads nothing behind a line's end, since a program
// at the other end of a pipe may wait for the answer first.
class BatchLines {
  public:
    explicit BatchLines(std::istream& input) : input_(input) {}

    [[nodiscard]] bool next(std::string& line) {
        line.clear();
        for (char c = 0; input_.get(c);) {
            const bool completes_end = std::exchange(after_cr_, c == '\r') && c == '\n';
            if (c != '\r' && c != '\n') {
                line.push_back(c);
            } else if (!completes_end) {
                return true;
            }
        }
        return !line.empty();
    }

  private:
    std::istream& input_;
    bool after_cr_ = false;
};

std::expected<std::vector<std::string>, std::string> words_of_batch_line(std::string_view line) {
    auto words = split_words(routing::without_byte_order_mark(line));
    // Only the command's name is checked: an argument may be a file name in any encoding.
    if (words && !words->empty() && printable(words->front()) != words->front()) {
        return std::unexpected("the line is not printable UTF-8; save the commands as UTF-8");
    }
    return words;
}

}  // namespace

int run_batch(RouterClient& router, const Settings& settings, std::istream& lines) {
    Settings one_line = settings;
    one_line.one_line = true;
    int exit_code = kExitOk;
    std::size_t number = 0;
    BatchLines input(lines);
    for (std::string line; input.next(line);) {
        ++number;
        const auto words = words_of_batch_line(line);
        if (words && words->empty()) {
            continue;
        }
        const Result result =
            words ? run_command(router, *words, one_line)
                  : failure(one_line, kExitUsage, controlplane::code::usage, words.error());
        std::cout << result.out << std::flush;
        std::cerr << result.err;
        if (result.exit_code != kExitOk) {
            exit_code = exit_code == kExitOk ? result.exit_code : exit_code;
            if (!settings.keep_going || result.exit_code == kExitUnreachable) {
                std::cerr << "posthastectl: stopped at line " << number << '\n';
                return exit_code;
            }
        }
    }
    return exit_code;
}

}  // namespace posthaste::tools
