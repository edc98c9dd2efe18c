"""Waiting for a condition, for test clients in Python."""

import time

# Only a test that has failed reaches it.
TIMEOUT_SECONDS = 120
POLL_SECONDS = 0.05


def until(holds):
    """Waits until a function returns a true value."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not holds():
        assert time.monotonic() < deadline, f"not within {TIMEOUT_SECONDS} s"
        time.sleep(POLL_SECONDS)
