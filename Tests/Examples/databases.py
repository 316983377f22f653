"""What the tests of the examples with a PostgreSQL share."""

import shutil
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager


def remove_clusters(directory):
    """PostgreSQL's folders are outside of the test's directory, which only has links to them."""
    for link in directory.glob("*/*.pgdata"):
        shutil.rmtree(link.resolve())


@contextmanager
def traffic(action):
    """Calls `action(0)`, `action(1)`, … while the `with` runs, and gives the growing list of their results."""
    results, done = [], threading.Event()

    def repeat():
        while not done.wait(0.05):
            results.append(action(len(results)))

    with ThreadPoolExecutor() as pool:
        calls = pool.submit(repeat)
        try:
            yield results
        finally:
            done.set()
            calls.result()
