"""Steps that are repeated side by side until the run ends."""

import time
import traceback

from testkit.clients import Background

# A few failures do not end the run, so that its samples are still complete.
MOST_FAILURES = 20


class Activities:
    """The file `log` gets each text that a step returns, and each failure."""

    def __init__(self, seconds, log):
        self.end = time.monotonic() + seconds
        self.log = log
        self.failures = []
        self.threads = []
        log.write_text("")

    def repeat(self, step, period=0):
        """Starts `step` every `period` seconds. If it takes longer, the next one follows at once."""
        self.threads.append(Background(self._repeat, step, period))

    def join(self):
        for thread in self.threads:
            thread.finish(seconds=None)

    def _repeat(self, step, period):
        while time.monotonic() < self.end and len(self.failures) < MOST_FAILURES:
            start = time.monotonic()
            try:
                text = step()
            except Exception:
                text = f"FAILED: {traceback.format_exc()}"
                self.failures.append(text)
            if text:
                self._note(f"after {time.monotonic() - start:.0f} s: {text}")
            time.sleep(max(0, min(start + period, self.end) - time.monotonic()))

    def _note(self, text):
        with open(self.log, "a") as file:
            print(time.strftime("%H:%M:%S", time.gmtime()), text, file=file)
