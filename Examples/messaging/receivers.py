"""The outside world: a mail server and a web server, which add a line to $DATA/inbox for each message.

While the file $DATA/outage exists they refuse messages. While $DATA/stall exists they take them but do not respond.
"""

import asyncio
import email.policy
import json
import os
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from aiosmtpd.controller import Controller

DATA = Path(os.environ["DATA"])
INBOX = DATA / "inbox"
inbox_lock = threading.Lock()


def receive(identifier, to, subject):
    """Returns whether the message was taken. A real receiver would ignore a duplicate; this one shows it."""
    if (DATA / "outage").exists():
        return False
    with inbox_lock, INBOX.open("a") as inbox:
        is_duplicate = any(line.startswith(f"{identifier} ") for line in INBOX.read_text().splitlines())
        line = f"{identifier} to {to}: {subject}{' (duplicate)' if is_duplicate else ''}"
        print(line, file=inbox)
        print(line)
    while (DATA / "stall").exists():
        time.sleep(0.1)
    return True


class Mail:
    async def handle_DATA(self, server, session, envelope):
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
        taken = await asyncio.to_thread(receive, mail["Message-ID"], envelope.rcpt_tos[0], mail["Subject"])
        return "250 OK" if taken else "451 Try again later"


class Webhook(BaseHTTPRequestHandler):
    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path == "/warehouse":
            taken = receive(self.headers["Idempotency-Key"], self.path, body["subject"])
            self.send_response_only(204 if taken else 503)
        else:
            self.send_response_only(404)
        self.end_headers()


INBOX.touch()
Controller(Mail(), "127.0.0.1", int(os.environ["SMTP_PORT"]), server_hostname="localhost", ready_timeout=60).start()
ThreadingHTTPServer(("127.0.0.1", int(os.environ["WEBHOOK_PORT"])), Webhook).serve_forever()
