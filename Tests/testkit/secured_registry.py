"""A client of the schema registry over HTTPS, with a login."""

import json
import subprocess

from testkit.registries import Refused, Registry
from testkit.secured import password_of


def curl(broker, *arguments):
    done = subprocess.run(
        ["curl", "-sS", "--noproxy", "*", "--cacert", broker.authority.chain_file, "-w", "%{http_code}", *arguments],
        text=True,
        capture_output=True,
        check=True,
        timeout=120,
    )
    return int(done.stdout[-3:]), done.stdout[:-3]


class Caller(Registry):
    def __init__(self, broker, user=None, options=()):
        super().__init__(broker)
        self.options = ["--user", f"{user}:{password_of(user)}"] if user else options

    def call(self, method, path, body=None):
        status, text = curl(
            self.broker,
            *self.options,
            "-X",
            method,
            *(["-d", json.dumps(body)] if body else []),
            self.broker.https + path,
        )
        if status >= 300:
            raise Refused(status, json.loads(text))
        return json.loads(text or "null")
