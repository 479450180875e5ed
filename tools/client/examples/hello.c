// SPDX-License-Identifier: BSD-3-Clause
#include <ctype.h>
#include <posthaste.h>
#include <stdio.h>

int main(int count, char** words) {
    ph_message* answer = NULL;
    ph_agent* agent = ph_open(count > 1 ? words[1] : "", NULL);
    if (agent == NULL || ph_request(agent, ph_to("greet/hello"), "Ada", 3, 2000, &answer) != PH_OK)
        return 1;
    for (size_t i = 0; i < answer->bytes; ++i)
        printf(isprint(answer->data[i]) ? "%c" : "\\x%02x", answer->data[i]);
    putchar('\n');
    ph_free(answer);
    ph_close(agent);
}
