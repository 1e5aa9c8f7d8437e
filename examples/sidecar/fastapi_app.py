"""Run with: uvicorn fastapi_app:app"""
from fastapi import FastAPI
from pydantic import BaseModel

app: FastAPI = FastAPI()


class Order(BaseModel):
    id: str


@app.post("/orders")
def handle_order(order: Order) -> None:
    print(f"order {order.id}", flush=True)  # an exception here retries the message
