# SPDX-License-Identifier: BSD-3-Clause
"""The commands of posthaste_client.py, for programs that import them from here, as in 0.1.0."""
from posthaste_client import (
    COUNTS, MESSAGE, NOT_NOW, PORT, STATES, STRATEGIES, TAKEN_OVER, Agent, Refused,
    command_deregister, command_heartbeat, command_listen, command_query, command_register,
    command_send, main, next_heartbeat, parse_arguments, register, renew, say_again)

__all__ = ["COUNTS", "MESSAGE", "NOT_NOW", "PORT", "STATES", "STRATEGIES", "TAKEN_OVER", "Agent",
           "Refused", "command_deregister", "command_heartbeat", "command_listen", "command_query",
           "command_register", "command_send", "main", "next_heartbeat", "parse_arguments",
           "register", "renew", "say_again"]
