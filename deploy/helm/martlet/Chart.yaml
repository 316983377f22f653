apiVersion: v2
name: martlet
description: A cluster of Martlet, a Kafka-compatible event-streaming broker
version: 0.1.0
kubeVersion: ">=1.28.0-0"
