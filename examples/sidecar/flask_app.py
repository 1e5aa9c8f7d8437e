"""Run with: gunicorn flask_app:app"""
from flask import Flask, request

app: Flask = Flask(__name__)


@app.post("/orders")
def handle_order() -> str:
    order_id: str = request.get_json()["id"]
    print(f"order {order_id}", flush=True)  # an exception here retries the message
    return "ok"
