"""The transactional producers of unmodified clients behind one surface. Everything is about partition 0.

`send` waits for the acknowledgement. `consume` reads committed values with the same client's consumer until its
position is at `end`, and commits that position.
"""

import asyncio
import functools
import uuid

import aiokafka
import confluent_kafka
import kafka

from testkit import transactions


class Confluent:
    def __init__(self, broker, transactional_id, timeout=60_000):
        self.broker = broker
        self.producer = producer = confluent_kafka.Producer(
            transactions.QUICK_RETRIES
            | {
                "bootstrap.servers": broker.address,
                "transactional.id": transactional_id,
                "transaction.timeout.ms": timeout,
            }
        )
        producer.init_transactions(transactions.PATIENCE_SECONDS)
        self.begin = producer.begin_transaction
        self.commit = functools.partial(producer.commit_transaction, transactions.PATIENCE_SECONDS)
        self.abort = functools.partial(producer.abort_transaction, transactions.PATIENCE_SECONDS)

    def send(self, topic, value, key=None):
        errors = []
        # Left to itself, the producer asks for a new topic only after a second.
        self.producer.list_topics(topic)
        self.producer.produce(topic, value, key, on_delivery=lambda error, _: errors.append(error))
        self.producer.flush()
        if errors[0]:
            raise confluent_kafka.KafkaException(errors[0])

    def send_offset(self, group, topic, offset):
        consumer = transactions.consumer(self.broker, group)
        metadata = consumer.consumer_group_metadata()
        consumer.close()
        self.producer.send_offsets_to_transaction([confluent_kafka.TopicPartition(topic, 0, offset)], metadata)

    def consume(self, group, topic, end):
        consumer, values = transactions.consumer(self.broker, group), []
        place = [confluent_kafka.TopicPartition(topic, 0, 0)]
        consumer.assign(place)
        while consumer.position(place)[0].offset < end:
            if message := consumer.poll(0.05):
                values.append(message.value().decode())
        consumer.commit(asynchronous=False)
        consumer.close()
        return values

    def close(self):
        del self.producer, self.begin, self.commit, self.abort


def reading(broker, group):
    return {
        "bootstrap_servers": broker.address,
        "group_id": group,
        "isolation_level": "read_committed",
        "auto_offset_reset": "earliest",
        "enable_auto_commit": False,
        "fetch_max_wait_ms": 50,
    }


class KafkaPython:
    def __init__(self, broker, transactional_id):
        self.broker = broker
        self.producer = producer = kafka.KafkaProducer(
            bootstrap_servers=broker.address, transactional_id=transactional_id
        )
        producer.init_transactions()
        self.begin, self.commit, self.abort = (
            producer.begin_transaction,
            producer.commit_transaction,
            producer.abort_transaction,
        )

    def send(self, topic, value):
        self.producer.send(topic, value.encode()).get(transactions.PATIENCE_SECONDS)

    def send_offset(self, group, topic, offset):
        self.producer.send_offsets_to_transaction(
            {kafka.TopicPartition(topic, 0): kafka.OffsetAndMetadata(offset, "", -1)}, group
        )

    def consume(self, group, topic, end):
        consumer, place, values = kafka.KafkaConsumer(**reading(self.broker, group)), kafka.TopicPartition(topic, 0), []
        consumer.assign([place])
        while consumer.position(place) < end:
            values += [record.value.decode() for record in consumer.poll(50).get(place, [])]
        consumer.commit()
        consumer.close()
        return values

    def close(self):
        self.producer.close(0)


def awaited(method):
    return lambda self, *arguments: self.runner.run(method(self, *arguments))


class AIOKafka:
    def __init__(self, broker, transactional_id):
        self.broker, self.runner = broker, asyncio.Runner()
        self.start(transactional_id)

    @awaited
    async def start(self, transactional_id):
        self.producer = aiokafka.AIOKafkaProducer(
            bootstrap_servers=self.broker.address, transactional_id=transactional_id
        )
        await self.producer.start()

    def begin(self):
        self.runner.run(self.producer.begin_transaction())

    def commit(self):
        self.runner.run(self.producer.commit_transaction())

    def abort(self):
        self.runner.run(self.producer.abort_transaction())

    def send(self, topic, value):
        self.runner.run(self.producer.send_and_wait(topic, value.encode()))

    def send_offset(self, group, topic, offset):
        self.runner.run(self.producer.send_offsets_to_transaction({aiokafka.TopicPartition(topic, 0): offset}, group))

    @awaited
    async def consume(self, group, topic, end):
        place, values = aiokafka.TopicPartition(topic, 0), []
        async with aiokafka.AIOKafkaConsumer(**reading(self.broker, group)) as consumer:
            consumer.assign([place])
            while await consumer.position(place) < end:
                values += [record.value.decode() for record in (await consumer.getmany(timeout_ms=50)).get(place, [])]
            await consumer.commit()
        return values

    def close(self):
        self.runner.run(self.producer.stop())
        self.runner.close()


class JavaError(Exception):
    pass


class Java:
    """A producer in `steps`, a running java/Steps.java."""

    def __init__(self, steps, transactional_id, timeout=60_000):
        self.steps, self.name = steps, uuid.uuid4()
        self.call("init", transactional_id, timeout)

    def call(self, *words):
        number = uuid.uuid4()
        print(number, self.name, *words, file=self.steps.process.stdin, flush=True)
        line = self.steps.wait_for(f"^step {number} ")
        outcome, *values = line.split()[2:]
        if outcome != "ok":
            raise JavaError(line)
        return values

    begin = functools.partialmethod(call, "begin")
    send = functools.partialmethod(call, "send")
    send_offset = functools.partialmethod(call, "offset")
    commit = functools.partialmethod(call, "commit")
    abort = functools.partialmethod(call, "abort")
    consume = functools.partialmethod(call, "consume")


def begin_with(producer, topic, *values, **options):
    """Leaves the transaction open; the producer. The options are those of its `send`."""
    producer.begin()
    for value in values:
        producer.send(topic, value, **options)
    return producer
