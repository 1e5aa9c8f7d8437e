"""Handles orders for: redeliver consume orders.json --url http://127.0.0.1:8080/"""
import json
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Handler(BaseHTTPRequestHandler):
    protocol_version: str = "HTTP/1.1"

    def do_POST(self) -> None:
        body: bytes = self.rfile.read(int(self.headers["Content-Length"]))
        try:
            order_id: str = json.loads(body)["id"]
        except (ValueError, KeyError, TypeError):
            self.send_response(400)
            self.send_header("Redeliver-Outcome", "reject")  # a retry would not help
        else:
            print(f"order {order_id}, attempt {self.headers['Redeliver-Attempt']}", flush=True)
            self.send_response(200)  # after the work is done; 500 would retry
        self.send_header("Content-Length", "0")
        self.end_headers()


ThreadingHTTPServer(("127.0.0.1", int(os.environ.get("PORT", "8080"))), Handler).serve_forever()
