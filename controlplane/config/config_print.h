// SPDX-License-Identifier: BSD-3-Clause
// ConfigPrinter: print_config() in steps, for a file with many sections.
#pragma once

#include <cstddef>
#include <string>
#include <utility>

#include "controlplane/config/config.h"

namespace posthaste::controlplane {

class ConfigPrinter {
  public:
    // Adds up to `count` named sections. True: the text is complete. Each call must get the same
    // configuration.
    [[nodiscard]] bool print_some(const Config& config, std::size_t count);

    [[nodiscard]] std::string take_text() { return std::move(text_); }

  private:
    std::string text_;
    std::size_t printed_ = 0;  // named sections
};

}  // namespace posthaste::controlplane
