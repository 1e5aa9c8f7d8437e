"""Adds the test's routes to the example. The variable DEBUG turns on Django's own error pages."""
import json
import os

from django.conf import settings
from django.http import HttpRequest, HttpResponse
from django.urls import path
from django.views.decorators.csrf import csrf_exempt
from django_app import app, urlpatterns  # noqa: F401

settings.DEBUG = "DEBUG" in os.environ
settings.SECRET_KEY = "test"


@csrf_exempt
def failing(request: HttpRequest) -> HttpResponse:
    order_id: str = json.loads(request.body)["id"]
    print(f"order {order_id} attempt {request.headers['Redeliver-Attempt']}", flush=True)
    raise RuntimeError("ledger is closed" if int(order_id) % 2 else "card declined")


urlpatterns.append(path("orders/failing", failing))
