"""Counts sales, cents and words for each shop and hour, and writes the new total after every sale."""

from collections import Counter

from quixstreams import Application
from quixstreams.dataframe.windows import Aggregator, Count, Sum

from sales import BOOTSTRAP, DATA, GRACE_MS, WINDOW_MS, parse


class WordCount(Aggregator):
    """Counts inside the shop's window. group_by(word) would go through a topic, in which a crash leaves words twice."""

    def initialize(self):
        return {}

    def agg(self, old, new, timestamp):
        return dict(Counter(old) + Counter(new[self.column]))

    def result(self, value):
        return value


def is_sale(sale, shop, timestamp, _headers):
    if sale and shop and timestamp >= 0:
        return True
    print("skipped a record that is not a sale")
    return False


def skip_unreadable(error, _record, logger):
    logger.warning(error)
    return isinstance(error, UnicodeDecodeError)


def too_late(sale, shop, *_):
    print(f"{shop}: a sale of {sale['cents']} cents is not counted, because its hour is final")


app = Application(
    BOOTSTRAP,
    consumer_group="stream",
    auto_offset_reset="earliest",
    state_dir=DATA / "state",
    commit_interval=2,
    # A static member has its partitions back at once after a crash. A second instance needs another id and state_dir.
    consumer_extra_config={"group.instance.id": "stream-1", "log_level": 2},
    producer_extra_config={"log_level": 2},
    on_consumer_error=skip_unreadable,
    loglevel="WARNING",
)
(
    app.dataframe(app.topic("sales", key_deserializer="str", value_deserializer="str"))
    .apply(parse)
    .filter(is_sale, metadata=True)
    .tumbling_window(WINDOW_MS, grace_ms=GRACE_MS, on_late=too_late)
    .agg(sales=Count(), cents=Sum("cents"), words=WordCount("words"))
    .current(closing_strategy="key")
    .apply(lambda total, shop, *_: {"shop": shop, **total}, metadata=True)
    .to_topic(app.topic("totals", key_serializer="str"), key=lambda total: f"{total['shop']}/{total['start']}")
)
app.run()
