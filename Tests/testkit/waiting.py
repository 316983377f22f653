"""Waiting for something that nobody announces."""

import time


def wait_until(condition, seconds=60, *, what="the condition", interval=0.05):
    """Calls `condition` until it returns a true value, and returns that value.

    After `seconds` it raises an AssertionError with `what`: a text, or a function that describes the last state.
    """
    deadline = time.monotonic() + seconds
    while not (value := condition()):
        if time.monotonic() >= deadline:
            raise AssertionError(f"waited {seconds} s in vain: {what() if callable(what) else what}")
        time.sleep(interval)
    return value


def wait_for_value(read, is_expected, seconds=60, *, interval=0.05):
    """Calls `read` until its result is as expected, and returns that result. A failure shows the last one."""
    last = None

    def is_met():
        nonlocal last
        last = read()
        return is_expected(last)

    wait_until(is_met, seconds, what=lambda: f"the last value was {last}", interval=interval)
    return last
