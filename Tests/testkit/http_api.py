"""A client of the HTTP API that compares each response with openapi.json, and librdkafka as the other side."""

import contextlib
import copy
import http.client
import json
import re
from urllib.parse import urlencode

import jsonschema
from confluent_kafka import KafkaError, Producer, TopicPartition

from testkit import registries, sasl, transactions
from testkit.paths import ROOT
from testkit.tcp_sockets import FIN_WAIT_1, ZERO_WINDOW_TIMER, peers_of
from testkit.waiting import wait_until

DESCRIPTION = json.loads((ROOT / "Sources/Features/Console/CConsoleFiles/openapi.json").read_text())
# Without the steps of single sign-on, which need no login.
OPERATIONS = {
    operation["operationId"]: (method.upper(), path)
    for path, methods in DESCRIPTION["paths"].items()
    for method, operation in methods.items()
    if operation.get("security") != []
}
SETTINGS = transactions.SETTINGS | registries.SETTINGS | {"martlet.http.listeners": "127.0.0.1:0"}


class Problem(Exception):
    def __init__(self, body):
        super().__init__(str(body)[:1_000])
        self.body, self.status = body, body["status"]


def problem(call, *arguments, **parameters):
    """The problem with which a call has to fail."""
    try:
        result = call(*arguments, **parameters)
    except Problem as refused:
        return refused.body
    raise AssertionError(f"{arguments} {parameters} has succeeded: {result}"[:1_000])


def refusal(call, *arguments, **parameters):
    """The status of the problem; None for a success."""
    try:
        call(*arguments, **parameters)
    except Problem as refused:
        return refused.status


def check_shape(value, schema):
    """Of a long list only the beginning is checked, which saves most of the time."""
    short = {name: member[:5] if isinstance(member, list) else member for name, member in value.items()}
    jsonschema.Draft202012Validator(schema | {"components": DESCRIPTION["components"]}).validate(short)


def described_response(method, path, status):
    pattern = next(each for each in DESCRIPTION["paths"] if re.fullmatch(re.sub(r"{\w+}", "[^/]*", each), path))
    return DESCRIPTION["paths"][pattern][method.lower()]["responses"][str(status)]


class Api:
    """Each request has a connection of its own, from the address `source`."""

    def __init__(self, broker, scheme="http", source="127.0.0.1"):
        self.broker, self.source, self.headers = broker, source, {}
        self.port = int(re.findall(rf"health.* served.*{scheme}://[\d.:\[\]]+:(\d+)", broker.log_text())[-1])
        self.url, self.tls = (
            f"{scheme}://127.0.0.1:{self.port}",
            broker.authority.client() if scheme == "https" else None,
        )

    def sending(self, headers):
        other = copy.copy(self)
        other.headers = self.headers | headers
        return other

    def basic(self, user, password=sasl.PASSWORD):
        return self.sending({"Authorization": "Basic " + sasl.text(f"{user}:{password}".encode())})

    def bearer(self, token):
        return self.sending({"Authorization": f"Bearer {token}"})

    def request(self, method, target, body=None):
        """The response, with its body unread."""
        with self.sent(method, target, body) as connection:
            return connection.getresponse()

    @contextlib.contextmanager
    def sent(self, method, target, body=None):
        """The connection of a request whose response has not been read."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, 120, (self.source, 0))
        connection.connect()
        if self.tls:
            connection.sock = self.tls.wrap_socket(connection.sock, server_hostname="localhost")
        # The socket stays open until the response is closed, too.
        with connection.sock:
            connection.request(
                method, target, body, ({"Content-Type": "application/json"} if body else {}) | self.headers
            )
            yield connection

    def call(self, method, path, body=None, /, **parameters):
        """The parameters go into the query or the body, as the method has it.

        The result is JSON, None or a `Stream`.
        """
        if method in ("GET", "DELETE"):
            response = self.request(method, f"/api/v1{path}?{urlencode(parameters, doseq=True)}".removesuffix("?"))
        else:
            response = self.request(method, f"/api/v1{path}", body or json.dumps(parameters))
        kind = response.headers["Content-Type"]
        if kind == "text/event-stream":
            return Stream(response)
        result = json.loads(response.read() or "null")
        if response.status >= 400:
            assert (kind, result["status"]) == ("application/problem+json", response.status)
            check_shape(result, {"$ref": "#/components/schemas/Problem"})
            raise Problem(result)
        if content := described_response(method, path, response.status).get("content"):
            check_shape(result, content[kind]["schema"])
        return result

    def get(self, path, **query):
        return self.call("GET", path, **query)

    def post(self, path, **body):
        return self.call("POST", path, **body)

    def delete(self, path, **query):
        return self.call("DELETE", path, **query)

    def items(self, path, **query):
        return self.get(path, **query)["items"]

    def create(self, topic, partitions=1, **config):
        self.post("/topics", topic=topic, partitions=partitions, config=config)
        return topic

    def produce(self, topic, *records):
        """A string stands for a record with that value."""
        listed = [{"value": each} if isinstance(each, str) else each for each in records]
        return self.post(f"/topics/{topic}/records", records=listed)["records"]

    def steps(self, method, path, **parameters):
        """The responses up to the last cursor."""
        while True:
            yield (step := self.call(method, path, **parameters))
            if not step["cursor"]:
                return
            parameters["cursor"] = step["cursor"]

    def read(self, topic, **parameters):
        return records_of(self.steps("GET", f"/topics/{topic}/records", **parameters))

    def search(self, topic, **parameters):
        return records_of(self.steps("POST", f"/topics/{topic}/search", **parameters))

    def replay(self, topic, **parameters):
        return sum(column(self.steps("POST", f"/topics/{topic}/replay", **parameters), "count"))

    def follow(self, topic, after=None, **parameters):
        return self.sending({"Last-Event-ID": after} if after else {}).get(f"/topics/{topic}/stream", **parameters)


class Stream:
    """Server-sent events. `id` is that of the last one that was read, and `deleted` the sum of the `gaps`."""

    def __init__(self, response):
        self.response, self.id, self.deleted, self.records = response, None, 0, []
        self.gaps = []
        self.read_event()

    def read_event(self):
        fields = {}
        while (line := self.response.readline()) != b"\n":
            if not line.endswith(b"\n"):
                raise EOFError("the stream has ended")
            name, _, fields[name] = line[:-1].decode().partition(": ")
        self.id, data = fields.get("id", self.id), json.loads(fields["data"])
        if fields["event"] == "problem":
            assert self.response.read() == b""
            raise Problem(data)
        if fields["event"] == "gap":
            self.deleted += data["deleted"]
            self.gaps.append(data)
        else:
            self.records += data
        return data

    def until(self, condition):
        def is_met():
            while not condition():
                if not self.read_event():
                    return False
            return True

        wait_until(is_met)
        return self.records

    def take(self, count):
        """All records so far, once there are at least this many."""
        return self.until(lambda: len(self.records) >= count)

    def is_blocking_broker(self):
        """Whether this client's socket is full, so that the broker's socket waits for room."""
        return any(socket.timer == ZERO_WINDOW_TIMER for socket in peers_of(self.response.fileno()))

    def is_closed_by_broker(self):
        """Whether the broker has closed its socket, which still has data for this client."""
        return any(socket.state == FIN_WAIT_1 for socket in peers_of(self.response.fileno()))

    def ending(self):
        """The status of the problem with which the stream ends."""
        return refusal(self.until, lambda: False)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.response.close()


def column(rows, *names):
    return [tuple(row[name] for name in names) if len(names) > 1 else row[names[0]] for row in rows]


def records_of(steps):
    return [record for step in steps for record in step["records"]]


def values(records):
    return column(records, "value")


def places(records):
    """By partition, and within each in the order in which they came."""
    return sorted(column(records, "partition", "offset"), key=lambda place: place[0])


def producer(broker, **settings):
    made = Producer(transactions.QUICK_RETRIES | {"bootstrap.servers": broker.address, "log_level": 2} | settings)
    made.list_topics(timeout=60)
    return made


def send(writer, topic, records):
    """Each record has the arguments of librdkafka's `produce`."""
    errors = []
    for record in records:
        writer.produce(topic, **record, on_delivery=lambda error, _: errors.append(error))
    # Otherwise it may look for the leaders of a new topic only after a second.
    writer.list_topics(topic, 60)
    assert writer.flush(120) == 0 and not any(errors), set(map(str, errors))


def open_transaction(broker, name, topic, records):
    writer = producer(broker, **{"transactional.id": name, "transaction.timeout.ms": 900_000})
    writer.init_transactions(60)
    writer.begin_transaction()
    send(writer, topic, records)
    return writer


def consume(broker, topic, partitions=1, isolation="read_committed"):
    """What librdkafka reads, by partition and offset."""
    consumer = transactions.consumer(
        broker, isolation=isolation, **{"enable.partition.eof": True, "fetch.wait.max.ms": 5}
    )
    consumer.assign([TopicPartition(topic, partition, 0) for partition in range(partitions)])
    found, ended = [], set()
    while len(ended) < partitions:
        message = consumer.poll(60)
        if not message.error():
            found.append(
                {
                    name: getattr(message, name)()
                    for name in ("partition", "offset", "key", "value", "headers", "timestamp")
                }
            )
        elif message.error().code() == KafkaError._PARTITION_EOF:
            ended.add(message.partition())
    consumer.close()
    return sorted(found, key=lambda record: record["partition"])
