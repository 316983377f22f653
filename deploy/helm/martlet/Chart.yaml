apiVersion: v2
name: martlet
description: A cluster of Martlet, a Kafka-compatible event-streaming broker
# A release replaces both versions when it packages the chart. `make image` gives the tag latest to what it builds.
version: 0.1.0
appVersion: latest
kubeVersion: ">=1.28.0-0"
