// SPDX-License-Identifier: BSD-3-Clause
#include <posthaste.h>

#include <iostream>

int main(int, char** words) {
    ph_agent* const agent = ph_open(words[1], nullptr);
    ph_message* answer = nullptr;
    if (!agent || ph_request(agent, ph_to("greet/hello"), "Ada", 3, 2000, &answer) != PH_OK)
        return 1;
    for (const auto* at = answer->data; at != answer->data + answer->bytes; ++at)
        std::cout << (*at >= ' ' && *at <= '~' ? static_cast<char>(*at) : '?');
    std::cout << '\n';
    ph_free(answer);
    ph_close(agent);
}
