#!/usr/bin/env bash
# Sarama 1.22.1: if the first record of a batch has no timestamp, the others get times that are 1,969 years too early.
#
# librdkafka 2.16.0 writes such a batch with the base timestamp -1, and each record has its distance from that base. Sarama reads
# the base as Go's zero time, which is in the year 1, and adds the distances. It reports no error. Output seen for the second record:
#
#     librdkafka 2023-11-14
#     sarama 0054-11-14
#
# It needs Debian 12, gcc and libzstd-dev. The broker is librdkafka's mock cluster.
set -euo pipefail
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"

sarama=golang-github-shopify-sarama-dev
libraries=$(apt-cache depends --recurse --important $sarama | grep '^golang-.*-dev$' | grep -vx $sarama)
# shellcheck disable=SC2086
apt-get download -qq $sarama=1.22.1-1 $libraries golang-1.19-go golang-1.19-src
for package in *.deb; do dpkg -x "$package" root; done
python3 -m venv venv
venv/bin/pip install -q --disable-pip-version-check confluent-kafka==2.16.0

cat > read.go <<'GO'
package main

import (
	"fmt"
	"os"

	"github.com/Shopify/sarama"
)

func main() {
	config := sarama.NewConfig()
	config.Version = sarama.V0_11_0_0
	consumer, err := sarama.NewConsumer(os.Args[1:], config)
	if err != nil {
		panic(err)
	}
	partition, err := consumer.ConsumePartition("times", 0, 1)
	if err != nil {
		panic(err)
	}
	record := <-partition.Messages()
	fmt.Println("sarama", record.Timestamp.UTC().Format("2006-01-02"))
}
GO
GO111MODULE=off GOPATH=$folder/root/usr/share/gocode GOCACHE=$folder/cache root/usr/lib/go-1.19/bin/go build -o read read.go

venv/bin/python -u - <<'PYTHON' | tee seen
import subprocess
import time

from confluent_kafka import Consumer, Producer, TopicPartition

producer = Producer({"test.mock.num.brokers": 1, "linger.ms": 1000, "log_level": 0})
(broker,) = producer.list_topics("times").brokers.values()
address = f"{broker.host}:{broker.port}"
for timestamp in (-1, 1_700_000_000_000):
    producer.produce("times", "value", partition=0, timestamp=timestamp)
assert producer.flush(30) == 0

consumer = Consumer({"bootstrap.servers": address, "group.id": "reader"})
consumer.assign([TopicPartition("times", 0, 1)])
_, milliseconds = consumer.poll(30).timestamp()
print("librdkafka", time.strftime("%F", time.gmtime(milliseconds / 1000)))
consumer.close()
subprocess.run(["./read", address], check=True, timeout=30)
PYTHON
diff - seen <<'EXPECTED'
librdkafka 2023-11-14
sarama 0054-11-14
EXPECTED
