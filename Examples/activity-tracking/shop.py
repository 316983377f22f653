"""Serves the shop's pages, and writes the events that they send to the topic."""

import json
import os
import threading
import time

import fastavro
import waitress
from confluent_kafka import KafkaException
from flask import Flask, abort, render_template, request

import activity
from catalog import PRICES

app = Flask(__name__)
app.config["MAX_CONTENT_LENGTH"] = 4096
producer = activity.new_producer(timeout_seconds=5)
schema = fastavro.parse_schema(json.loads(activity.SCHEMA))


@app.get("/")
@app.get("/<any(cart, thanks):page>")
def show_page(page="home"):
    return render_template("shop.html", page=page, prices=PRICES)


@app.get("/products/<product>")
def show_product(product):
    if product not in PRICES:
        abort(404)
    model = activity.DATA / "recommendations.json"
    recommended = json.loads(model.read_text()).get(product, []) if model.exists() else []
    return render_template("shop.html", page="product", prices=PRICES, product=product, recommended=recommended)


@app.post("/events")
def collect():
    """Responds with 204 only when the broker has the event. After a 5xx, or no response, the page sends it again."""
    if not isinstance(request.json, dict):
        return "An event is a JSON object.\n", 400
    # The clocks of browsers are often wrong.
    event = request.json | {"time": int(time.time() * 1000)}
    if not fastavro.validate(event, schema, raise_errors=False):
        return "The event does not fit activity.avsc.\n", 400
    try:
        activity.send(producer, event).result()
    except KafkaException:
        return "The broker has not acknowledged the event.\n", 503
    return "", 204


if __name__ == "__main__":
    server = waitress.create_server(app, host="127.0.0.1", port=os.environ["SHOP_PORT"], threads=32)
    threading.Thread(target=server.run, daemon=True).start()
    while True:
        producer.poll(1)
