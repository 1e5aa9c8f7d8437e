"""Adds the test's routes to the example."""
from typing import Annotated

from fastapi import Header
from fastapi_app import Order, app


@app.post("/tenant")
def tenant(order: Order, redeliver_header_tenant_id: Annotated[str | None, Header()] = None) -> None:
    print(f"order {order.id} of {redeliver_header_tenant_id}", flush=True)


@app.post("/failing")
def failing(order: Order, redeliver_attempt: Annotated[int, Header()]) -> None:
    print(f"order {order.id} attempt {redeliver_attempt}", flush=True)
    raise RuntimeError("card declined")
