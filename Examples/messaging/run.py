"""Starts the broker, the receivers and three senders."""

from runner import Example

with Example(__file__) as example:
    example.start_broker()
    create = ("topic", "create", "--if-not-exists", "--partitions=1")
    example.martlet(*create, "notifications")
    example.martlet(*create, "dlq.notifications", "--config=errors.deadletterqueue.group.enable=true")
    example.martlet(
        "config",
        "set",
        "--group=senders",
        "share.auto.offset.reset=earliest",
        "share.delivery.count.limit=4",
        # A request's key is its recipient, who so gets the messages in order.
        "martlet.share.order=key",
        # A request may ask to wait for up to three days. The topic keeps it for seven.
        f"martlet.share.delay.max.ms={3 * 86_400_000}",
        # Short enough to watch. A real outage calls for minutes.
        "martlet.share.retry.backoff.ms=1000",
        "martlet.share.retry.backoff.max.ms=4000",
        "errors.deadletterqueue.topic.name=dlq.notifications",
        "errors.deadletterqueue.copy.record.enable=true",
    )
    example.port("SMTP_PORT")
    example.start("receivers", "python", "receivers.py", port=example.port("WEBHOOK_PORT"))
    for number in (1, 2, 3):
        example.start(f"sender-{number}", "python", "sender.py")
    example.serve("Examples/messaging/README.md says what to try.")
