"""Formats a message and delivers it, by e-mail or as a webhook."""

import json
import os
import smtplib
from contextlib import closing
from email.message import EmailMessage
from email.utils import formatdate
from http.client import HTTPConnection, HTTPSConnection
from urllib.parse import quote, urlsplit, urlunsplit

DOMAIN = "shop.example"
TIMEOUT_SECONDS = 10  # Well below the 30 seconds for which the broker locks a request.
TEMPLATES = {
    "receipt": ("Thank you for order {order}", "We have received order {order} and will pack it today."),
    "review": ("How was order {order}?", "Please tell us what you think of order {order}."),
    "pack": ("Pack order {order}", "Order {order} is paid for."),
}


class Refused(Exception):
    """The receiver will never take the message."""


def deliver(identifier, request):
    """Makes one attempt. Raises an OSError if a later one may succeed."""
    subject, text = (part.format_map(request["data"]) for part in TEMPLATES[request["template"]])
    send = send_webhook if request["to"].startswith(("http://", "https://")) else send_mail
    send(quote(identifier, safe=""), request["to"], subject, text)


def send_mail(identifier, to, subject, text):
    mail = EmailMessage()
    mail["From"], mail["To"], mail["Subject"] = f"shop@{DOMAIN}", to, subject
    mail["Date"], mail["Message-ID"] = formatdate(), f"<{identifier}@{DOMAIN}>"
    mail.set_content(text, cte="quoted-printable")
    try:
        with smtplib.SMTP("127.0.0.1", int(os.environ["SMTP_PORT"]), DOMAIN, TIMEOUT_SECONDS) as server:
            server.send_message(mail)
    except smtplib.SMTPRecipientsRefused as error:
        if all(code >= 500 for code, _ in error.recipients.values()):
            raise Refused(error.recipients) from error
        raise


def send_webhook(identifier, to, subject, text):
    url = urlsplit(to)
    body = json.dumps({"subject": subject, "text": text}).encode()
    connection = HTTPSConnection if url.scheme == "https" else HTTPConnection
    with closing(connection(url.netloc, timeout=TIMEOUT_SECONDS)) as server:
        headers = {"Content-Type": "application/json", "Idempotency-Key": identifier}
        server.request("POST", urlunsplit(("", "", url.path, url.query, "")), body, headers)
        status = server.getresponse().status
    if status in (408, 429) or status >= 500:
        raise OSError(f"HTTP {status}")
    if status >= 300:
        raise Refused(f"HTTP {status}")
