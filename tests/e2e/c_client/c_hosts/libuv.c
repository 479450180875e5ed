/* SPDX-License-Identifier: BSD-3-Clause */
/* A provider in a libuv loop. */
#include <unistd.h>
#include <uv.h>

#include "tests/e2e/c_client/c_hosts/echo.h"

static uv_poll_t requests, input;

static void on_readable(uv_poll_t* handle, int status, int events) {
    CHECK(status == 0 && events != 0);
    if (handle == &requests) {
        answer_pending(handle->data);
    } else {
        uv_close((uv_handle_t*)&requests, NULL);
        uv_close((uv_handle_t*)&input, NULL);
    }
}

static void watch(uv_poll_t* handle, int fd) {
    CHECK(uv_poll_init(uv_default_loop(), handle, fd) == 0);
    CHECK(uv_poll_start(handle, UV_READABLE, on_readable) == 0);
}

static void poll_handle(void) {
    ph_agent* const agent = open_provider();
    requests.data = agent;
    watch(&requests, ph_fd(agent));
    watch(&input, STDIN_FILENO);
    CHECK(uv_run(uv_default_loop(), UV_RUN_DEFAULT) == 0);
    CHECK(uv_loop_close(uv_default_loop()) == 0);
    ph_close(agent);
}

int main(int count, char** words) {
    CHECK(count == 4);
    RUN(words, poll_handle);
    return 0;
}
