"""An HTTP service on the port in its argument. It writes each posted order to Kafka, and then answers 201."""

import os
import sys
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, HTTPServer

from confluent_kafka import Producer


class Orders(BaseHTTPRequestHandler):
    def do_POST(self):
        order = self.rfile.read(int(self.headers["Content-Length"]))
        errors = []
        producer.produce("orders", order, key=order, on_delivery=lambda error, _: errors.append(error))
        producer.flush()
        self.send_response(HTTPStatus.CREATED if errors == [None] else HTTPStatus.SERVICE_UNAVAILABLE)
        self.end_headers()


producer = Producer({"bootstrap.servers": os.environ["KAFKA_BROKERS"]})
HTTPServer(("127.0.0.1", int(sys.argv[1])), Orders).serve_forever()
