"""Confluent's serializers for an order in Avro, Protobuf and JSON Schema."""

import importlib
import json

from confluent_kafka import schema_registry as confluent
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from google.protobuf.json_format import ParseDict

from testkit.registries import avro, json_schema

ORDER = {"customer": "annabel", "total": {"cents": 1250}}


def serde(kind, registry, settings):
    """A serializer and a deserializer that share no cache, and an order for them. Its schema refers to another."""
    writing, reading = (confluent.SchemaRegistryClient({"url": registry.url}) for _ in range(2))
    if kind == "protobuf":
        message = importlib.import_module("order_pb2").Order
        return (
            ProtobufSerializer(message, writing, settings),
            ProtobufDeserializer(message, {}, reading),
            ParseDict(ORDER, message()),
        )
    if kind == "avro":
        registry.register("money", avro("shop.Money", cents="int"))
        text = avro("shop.Order", customer="string", total="shop.Money")["schema"]
        order = confluent.Schema(text, "AVRO", [confluent.SchemaReference("shop.Money", "money", 1)])
        return AvroSerializer(writing, order, conf=settings), AvroDeserializer(reading), ORDER
    registry.register("money", json_schema(type="object", properties={"cents": {"type": "integer"}}))
    text = json.dumps({"title": "shop.Order", "type": "object", "properties": {"total": {"$ref": "money.json"}}})
    order = confluent.Schema(text, "JSON", [confluent.SchemaReference("money.json", "money", 1)])
    return JSONSerializer(order, writing, conf=settings), JSONDeserializer(None, schema_registry_client=reading), ORDER
