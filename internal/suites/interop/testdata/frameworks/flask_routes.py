"""Adds the test's routes to the example."""
import time

from flask import request
from flask_app import app, handle_order


@app.post("/tenant")
def tenant() -> str:
    print(f"order {request.get_json()['id']} of {request.headers.get('Redeliver-Header-Tenant-Id')}", flush=True)
    return "ok"


@app.post("/failing")
def failing() -> str:
    print(f"order {request.get_json()['id']} attempt {request.headers['Redeliver-Attempt']}", flush=True)
    raise RuntimeError("card declined")


@app.post("/slow")
def slow() -> str:
    answer: str = handle_order()
    time.sleep(5)
    return answer
