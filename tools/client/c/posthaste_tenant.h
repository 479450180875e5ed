/* SPDX-License-Identifier: BSD-3-Clause */
/* For programs that were written for release 0.2.0. posthaste.h declares the whole API. */
#pragma once

#include "posthaste.h"
