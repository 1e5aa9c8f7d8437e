"""Run with: gunicorn django_app:app"""
import json
import traceback

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpRequest, HttpResponse
from django.urls import path
from django.views.decorators.csrf import csrf_exempt
from django.views.defaults import server_error

settings.configure(
    ROOT_URLCONF=__name__,
    ALLOWED_HOSTS=["127.0.0.1"],
    DATA_UPLOAD_MAX_MEMORY_SIZE=10 * 1024 * 1024,
    MIDDLEWARE=["django.middleware.common.CommonMiddleware", "django.middleware.csrf.CsrfViewMiddleware"],
)


@csrf_exempt
def handle_order(request: HttpRequest) -> HttpResponse:
    order_id: str = json.loads(request.body)["id"]
    print(f"order {order_id}", flush=True)  # an exception here retries the message
    return HttpResponse("ok")


def handler500(request: HttpRequest) -> HttpResponse:
    if request.path.startswith("/orders"):  # only the sidecar may reach this route
        return HttpResponse(traceback.format_exc(), status=500, content_type="text/plain")
    return server_error(request)


urlpatterns = [path("orders", handle_order)]
app = get_wsgi_application()
