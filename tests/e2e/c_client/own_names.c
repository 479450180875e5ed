/* SPDX-License-Identifier: BSD-3-Clause */
/* Has functions with names that the library's source uses, too. The library must not call them. */
#include <posthaste.h>
#include <stdlib.h>

void random_id(void) {
    abort();
}

void message_arrived(void) {
    abort();
}

int main(void) {
    ph_core_delete(ph_core_new(NULL, 1, 0));
    return 0;
}
