"""The processor time and the memory that another process has used."""

import os
import re
import time
from pathlib import Path


def cpu_seconds(pid):
    """By the clock that clock_getcpuclockid names: the ticks of /proc are too coarse for short rounds."""
    return time.clock_gettime(~pid << 3 | 2)


def cpu_times(pid):
    """Seconds in the program itself and in the kernel, in whole ticks."""
    fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return int(fields[11]) / os.sysconf("SC_CLK_TCK"), int(fields[12]) / os.sysconf("SC_CLK_TCK")


def status_kibibytes(pid, field):
    return int(re.search(rf"{field}:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[1])


def peak_resident_bytes(pid):
    return status_kibibytes(pid, "VmHWM") * 1024


def sleep_count(pid):
    """How often the threads of the process have gone to sleep. Threads that have ended do not count."""
    texts = [status.read_text() for status in Path(f"/proc/{pid}/task").glob("*/status")]
    return sum(int(re.search(r"^voluntary_ctxt_switches:\s*(\d+)", text, re.M)[1]) for text in texts)


def thread_cpu_seconds(pid):
    """The processor time of each thread, by its id and its name."""
    threads = Path(f"/proc/{pid}/task").iterdir()
    return {
        (thread.name, (thread / "comm").read_text().strip()): int((thread / "schedstat").read_text().split()[0]) / 1e9
        for thread in threads
    }
