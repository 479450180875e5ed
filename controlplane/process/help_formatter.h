// SPDX-License-Identifier: BSD-3-Clause
// The layout of --help, from which the manual pages and the bash completion are generated.
// CLI11's own layout depends on its version: 2.6 rewraps all text, even the example commands.
#pragma once

#include <CLI/CLI.hpp>
#include <memory>
#include <string>
#include <utility>
#include <vector>

namespace posthaste::controlplane {

class HelpFormatter final : public CLI::Formatter {
  public:
    // Call it before adding subcommands, which inherit the formatter.
    static void install(CLI::App& app) { app.formatter(std::make_shared<HelpFormatter>()); }

    std::string make_help(const CLI::App* app,
                          std::string name,
                          CLI::AppFormatMode mode) const override {
        const std::string usage = make_usage(app, "");
        const std::size_t arguments = usage.find(':') + 1;
        const std::string footer = app->get_footer();
        return app->get_description() + "\nUsage: " + name +
               usage.substr(arguments, usage.find('\n', arguments) - arguments) + '\n' +
               make_positionals(app) + make_groups(app, mode) + make_subcommands(app, mode) + '\n' +
               (footer.empty() ? "" : footer + '\n');
    }

    std::string make_group(std::string /*group*/,
                           bool is_positional,
                           std::vector<const CLI::Option*> options) const override {
        return Formatter::make_group(
            is_positional ? "Positionals" : "Options", is_positional, std::move(options));
    }

    std::string make_option(const CLI::Option* option, bool is_positional) const override {
        return row(make_option_name(option, is_positional) + make_option_opts(option),
                   make_option_desc(option));
    }

    std::string make_subcommands(const CLI::App* app, CLI::AppFormatMode /*mode*/) const override {
        std::string rows;
        for (const CLI::App* command : app->get_subcommands({})) {
            rows += row(command->get_name(), command->get_description());
        }
        return rows.empty() ? "" : "\nSubcommands:\n" + rows;
    }

  private:
    [[nodiscard]] std::string row(const std::string& term, const std::string& description) const {
        const std::size_t width = get_column_width();
        const std::string next_line = '\n' + std::string(width, ' ');
        std::string text = "  " + term;
        if (!description.empty()) {
            text += text.size() < width ? std::string(width - text.size(), ' ') : next_line;
        }
        for (const char character : description) {
            text += character == '\n' ? next_line : std::string(1, character);
        }
        return text + '\n';
    }
};

}  // namespace posthaste::controlplane
