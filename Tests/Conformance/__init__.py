"""The conformance suite: the responses of a broker, compared with those of Apache Kafka. See README.md."""
