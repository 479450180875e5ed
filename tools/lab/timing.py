# SPDX-License-Identifier: BSD-3-Clause
"""Time limits in tests: the one that only catches a hang, and those that a test claims."""
HANG_SECONDS = 60.0

# tests/conftest.py clears this during a quick test, which must pass on any slow or busy machine.
limits_allowed = True


def require_limits_allowed(limit: float, what: object) -> None:
    if not limits_allowed:
        raise AssertionError(f"{what}: a quick test cannot have a time limit ({limit} s); remove "
                             "the limit, or mark the test with pytest.mark.timed")


def unless_quick(limit: float) -> float:
    """The default limit of a wait that a slower mechanism, such as a lease, would also end."""
    return limit if limits_allowed else HANG_SECONDS


def assert_in_time(seconds: float, limit: float, what: str) -> None:
    """Call it after the checks of the result, so that lateness cannot hide a wrong result."""
    require_limits_allowed(limit, what)
    if seconds > limit:
        raise AssertionError(f"{what} took {seconds:.3f} s, more than {limit:.3f} s")
