"""Starts the broker, the receivers and the sender."""
from runner import Example

with Example(__file__) as example:
    example.start_broker()
    create = ("topic", "create", "--if-not-exists", "--partitions=1")
    example.martlet(*create, "notifications")
    example.martlet(
        *create, "--config=cleanup.policy=compact", "notifications.notes", "notifications.dead", "notifications.unsure")
    example.port("SMTP_PORT")
    example.start("receivers", "python", "receivers.py", port=example.port("WEBHOOK_PORT"))
    example.start("sender", "python", "sender.py")
    example.serve("Examples/messaging/README.md says what to try.")
