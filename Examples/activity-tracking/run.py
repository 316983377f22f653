"""Starts the broker with its schema registry, the shop, the report and the simulated visitors."""

from runner import Example

RETENTION_MS = 30 * 24 * 3600 * 1000

with Example(__file__) as example:
    registry, shop, report = (example.port(name) for name in ("REGISTRY_PORT", "SHOP_PORT", "REPORT_PORT"))
    example.variables["REGISTRY"] = f"http://127.0.0.1:{registry}"
    example.start_broker(f"martlet.registry.listeners=127.0.0.1:{registry}")
    example.martlet("schema", "register", "activity-value", "activity.avsc")
    example.martlet("schema", "compatibility", "activity-value", "--set", "FULL_TRANSITIVE")
    example.martlet(
        "topic",
        "create",
        "activity",
        "--if-not-exists",
        "--partitions",
        "3",
        "--config",
        f"retention.ms={RETENTION_MS}",
        "--config",
        "martlet.value.schema.validation=full",
    )
    example.start("visitors", "python", "visitors.py")
    example.start("shop", "python", "shop.py", port=shop)
    example.start("report", "python", "report.py", port=report)
    example.serve(
        f"Open these side by side:\n  the shop    http://127.0.0.1:{shop}\n  the report  http://127.0.0.1:{report}"
    )
