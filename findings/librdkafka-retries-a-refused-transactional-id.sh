#!/usr/bin/env bash
# librdkafka 2.16.0 (Python package confluent-kafka 2.16.1): when InitProducerId gets an error that the protocol marks as not retriable,
# init_transactions() repeats the request until its timeout. It then raises the error, and calls it retriable.
#
# librdkafka has a short list of fatal errors for this request, and repeats it twice a second after any other. So an application
# that calls init_transactions() again after a retriable error, as the documentation says, never gives up. Java's producer has the
# opposite default: in its source (TransactionManager.InitProducerIdHandler), an unexpected error is fatal.
#
# librdkafka's own mock cluster returns the errors. Seen on 2027-01-01, with a timeout of 4 s:
#   TRANSACTIONAL_ID_AUTHORIZATION_FAILED: raised before the timeout, fatal True, retriable False
#   POLICY_VIOLATION: raised at the timeout, fatal False, retriable True
#   INVALID_REQUEST: raised at the timeout, fatal False, retriable True
set -euo pipefail
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
python3 -m venv "$place/python"
"$place/python/bin/pip" install -q confluent-kafka==2.16.1
"$place/python/bin/python" - <<'END'
import ctypes
import time
from pathlib import Path

import confluent_kafka
from confluent_kafka import KafkaError, KafkaException, Producer, libversion

INIT_PRODUCER_ID = 22
TIMEOUT = 4

# The Python package has no interface to the errors of a mock cluster, but its library has.
(path,) = Path(confluent_kafka.__file__).parent.parent.glob("confluent_kafka.libs/librdkafka*")
library = ctypes.CDLL(str(path))
library.rd_kafka_new.restype = ctypes.c_void_p
library.rd_kafka_mock_cluster_new.restype = ctypes.c_void_p
library.rd_kafka_mock_cluster_bootstraps.restype = ctypes.c_char_p
host = ctypes.c_void_p(library.rd_kafka_new(0, None, ctypes.create_string_buffer(512), ctypes.c_size_t(512)))


def start_cluster(refusing_with):
    cluster = ctypes.c_void_p(library.rd_kafka_mock_cluster_new(host, 1))
    errors = (ctypes.c_int * 100)(*[refusing_with] * 100)
    library.rd_kafka_mock_push_request_errors_array(cluster, INIT_PRODUCER_ID, ctypes.c_size_t(len(errors)), errors)
    return library.rd_kafka_mock_cluster_bootstraps(cluster).decode()


def is_retried(code):
    producer = Producer({"bootstrap.servers": start_cluster(code), "transactional.id": "billing", "log_level": 0})
    began = time.monotonic()
    try:
        producer.init_transactions(TIMEOUT)
    except KafkaException as raised:
        error = raised.args[0]
    else:
        raise AssertionError("the request was not refused")
    assert error.code() == code, error
    has_waited = time.monotonic() - began > TIMEOUT - 0.1
    when = "at" if has_waited else "before"
    print(f"{error.name()}: raised {when} the timeout, fatal {error.fatal()}, retriable {error.retriable()}")
    return has_waited and error.retriable()


print(f"librdkafka {libversion()[0]}")
codes = KafkaError.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, KafkaError.POLICY_VIOLATION, KafkaError.INVALID_REQUEST
assert [is_retried(code) for code in codes] == [False, True, True], "librdkafka behaves differently now"
END
