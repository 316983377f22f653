"""Delivers what services ask for. Run only one: two senders would not see each other's notes.

Each message has a note, whose state goes from waiting through sending to sent. A failure leads back to waiting, or to
dead or unsure, from where a person's decision leads to waiting or dropped.
"""
import heapq
import json
import signal
import time

from confluent_kafka import Consumer, KafkaException, TopicPartition

import channels
import topics

RETRY_SECONDS = (1, 2, 4)  # Short enough to watch. A real outage calls for minutes and hours.
MAX_DELAY_SECONDS = 365 * 24 * 3600
MAX_BYTES = 50_000  # Of a key and of a request, so that a note always fits into a record.


class Sender:
    def __init__(self):
        self.is_stopping = False
        self.notes = topics.read_table(topics.NOTES)
        self.schedule = sorted((note["due"], key) for key, note in self.notes.items() if note["state"] == "waiting")

    def recover(self):
        """Completes what a crash has interrupted."""
        for state, topic in topics.PARKED.items():
            listed = topics.read_table(topic)
            noted = {key: note for key, note in self.notes.items() if note["state"] == state}
            for key in listed | noted:
                if listed.get(key) != noted.get(key):
                    topics.write(topic, key, noted.get(key))
        for key, note in self.notes.items():
            if note["state"] == "sending":
                self.note(key, "unsure", "the sender ended during the handover")

    def note(self, key, state, reason="", **changes):
        """Returns when the message's new state is on the broker's disk."""
        old = self.notes.get(key, {"state": None, "version": 0, "failures": 0})
        new = old | changes | {"state": state, "reason": reason, "version": old["version"] + 1}
        if state in ("sent", "dropped"):
            new = {"state": state}
        topics.write(topics.NOTES, key, new)
        self.notes[key] = new
        if old["state"] in topics.PARKED:
            topics.write(topics.PARKED[old["state"]], key, None)
        if state in topics.PARKED:
            topics.write(topics.PARKED[state], key, new)
        if state == "waiting":
            heapq.heappush(self.schedule, (new["due"], key))
        print(f"{key:<14} {state:<8} {reason}")

    def take(self, record):
        """Notes a request or a decision. Taking the same record again changes nothing."""
        key, value = ((part or b"")[:MAX_BYTES].decode(errors="replace") for part in (record.key(), record.value()))
        key = key or f"offset-{record.offset()}"
        if decision := dict(record.headers() or []).get("decision"):
            self.decide(key, decision, version=value)
        elif key not in self.notes:
            self.accept(key, value, asked_at=record.timestamp()[1] / 1000)

    def accept(self, key, request, asked_at):
        try:
            delay = json.loads(request).get("delay_seconds", 0)
            if not 0 <= delay <= MAX_DELAY_SECONDS:
                raise ValueError("delay_seconds is out of range")
        except Exception as error:  # No request, however wrong, may stop the others.
            self.note(key, "dead", describe(error), request=request)
        else:
            self.note(key, "waiting", f"for {delay} s" if delay else "", request=request, due=asked_at + delay)

    def decide(self, key, decision, version):
        note = self.notes.get(key, {})
        # A decision is about the note that the person saw, not about a later failure of the same message.
        if note.get("state") in topics.PARKED and str(note["version"]) == version:
            if decision == b"resend":
                self.note(key, "waiting", "by a person's decision", failures=0, due=time.time())
            elif decision == b"drop":
                self.note(key, "dropped", "by a person's decision")

    def attempt(self, key):
        try:
            request = json.loads(self.notes[key]["request"])
            channels.deliver(key, request, before_handover=lambda: self.note(key, "sending"))
        except KafkaException:  # A note has failed, not the message. The next start finds out what is stored.
            raise
        except channels.Refused as refusal:
            self.fail(key, str(refusal), refusal.temporary)
        except Exception as error:
            if self.notes[key]["state"] == "sending":
                self.note(key, "unsure", describe(error))
            else:
                self.fail(key, describe(error), temporary=isinstance(error, OSError))
        else:
            self.note(key, "sent")

    def fail(self, key, reason, temporary):
        failures = self.notes[key]["failures"] + 1
        if temporary and failures <= len(RETRY_SECONDS):
            pause = RETRY_SECONDS[failures - 1]
            self.note(key, "waiting", f"for {pause} s after {reason}", failures=failures, due=time.time() + pause)
        else:
            self.note(key, "dead", reason, failures=failures)

    def run(self):
        self.recover()
        settings = {"group.id": "sender", "auto.offset.reset": "earliest", "enable.auto.offset.store": False}
        consumer = Consumer(topics.CLIENT | settings)
        # With subscribe(), a new sender would have to wait until the session of a killed one has timed out.
        consumer.assign([TopicPartition(topics.REQUESTS, 0)])
        signal.signal(signal.SIGTERM, self.stop)
        while not self.is_stopping:
            for record in consumer.consume(100, timeout=0 if self.has_due_message() else 0.1):
                if record.error():
                    raise KafkaException(record.error())
                self.take(record)
                consumer.store_offsets(record)  # Only a record that is noted may be committed.
            if self.has_due_message():
                self.attempt(heapq.heappop(self.schedule)[1])
        consumer.close()

    def stop(self, *_):
        """Lets a handover finish, so that a planned stop leaves nothing unsure."""
        self.is_stopping = True
        signal.alarm(10)  # Ends the process even if the receiver or the broker never responds.

    def has_due_message(self):
        return self.schedule and self.schedule[0][0] <= time.time()


def describe(error):
    return f"{type(error).__name__}: {error}"[:200]


if __name__ == "__main__":
    Sender().run()
