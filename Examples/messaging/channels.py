"""Formats a message and delivers it, by e-mail or as a webhook."""
import json
import os
import smtplib
from contextlib import closing, suppress
from email.message import EmailMessage
from email.utils import formatdate
from http.client import HTTPConnection, HTTPSConnection
from urllib.parse import quote, urlsplit, urlunsplit

DOMAIN = "shop.example"
TIMEOUT_SECONDS = 30
TEMPLATES = {
    "receipt": ("Thank you for order {order}", "We have received order {order} and will pack it today."),
    "shipped": ("Order {order} is on its way", "Order {order} has left our warehouse."),
    "review": ("How was order {order}?", "Please tell us whether you are happy with order {order}."),
    "pack": ("Pack order {order}", "Order {order} is paid for."),
}


class Refused(Exception):
    """The receiver has responded that it did not take the message."""

    def __init__(self, response, temporary):
        super().__init__(response)
        self.temporary = temporary


def deliver(key, request, before_handover):
    """Makes one attempt. Until `before_handover` has returned, the receiver gets nothing that it could act on."""
    subject, text = (part.format_map(request["data"]) for part in TEMPLATES[request["template"]])
    send = send_webhook if request["to"].startswith(("http://", "https://")) else send_mail
    send(quote(key, safe=""), request["to"], subject, text, before_handover)


def send_mail(key, to, subject, text, before_handover):
    mail = EmailMessage()
    mail["From"], mail["To"], mail["Subject"] = f"shop@{DOMAIN}", to, subject
    mail["Date"], mail["Message-ID"] = formatdate(), f"<{key}@{DOMAIN}>"
    mail.set_content(text, cte="quoted-printable")
    content = mail.as_bytes(policy=mail.policy.clone(linesep="\r\n", max_line_length=998))

    def check(code, response):
        if not 200 <= code < 300:
            raise smtplib.SMTPResponseException(code, response)

    try:
        with closing(smtplib.SMTP("127.0.0.1", int(os.environ["SMTP_PORT"]), DOMAIN, TIMEOUT_SECONDS)) as server:
            server.ehlo_or_helo_if_needed()
            check(*server.mail(mail["From"]))
            check(*server.rcpt(mail["To"]))
            before_handover()
            check(*server.data(content))
            with suppress(OSError):  # The mail is accepted, however the session ends.
                server.quit()
    except smtplib.SMTPResponseException as error:
        if error.smtp_code < 400:
            raise
        raise Refused(f"SMTP {error.smtp_code}", temporary=error.smtp_code < 500) from error


def send_webhook(key, to, subject, text, before_handover):
    url = urlsplit(to)
    body = json.dumps({"subject": subject, "text": text}).encode()
    connection = HTTPSConnection if url.scheme == "https" else HTTPConnection
    with closing(connection(url.netloc, timeout=TIMEOUT_SECONDS)) as server:
        server.connect()
        server.putrequest("POST", urlunsplit(("", "", url.path, url.query, "")))
        server.putheader("Content-Type", "application/json")
        server.putheader("Content-Length", len(body))
        server.putheader("Idempotency-Key", key)
        before_handover()
        server.endheaders(body)
        status = server.getresponse().status
    if not 200 <= status < 300:
        raise Refused(f"HTTP {status}", temporary=status in (408, 429) or status >= 500)
