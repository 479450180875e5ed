/* SPDX-License-Identifier: BSD-3-Clause */
/* The version of the library. The build defines POSTHASTE_VERSION as that of meson.build. */
#include <posthaste.h>

#ifndef POSTHASTE_VERSION
#define POSTHASTE_VERSION "0+unknown"
#endif

const char* ph_version(void) {
    return POSTHASTE_VERSION;
}
