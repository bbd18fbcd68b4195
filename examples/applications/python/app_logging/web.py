"""Logs each request of a Starlette or FastAPI application: `app.middleware("http")(log_request)`."""

import re
import time
import uuid
from datetime import UTC, datetime

import sentry_sdk
import structlog
from starlette.requests import Request
from starlette.responses import JSONResponse

from .context import current
from .events import milliseconds_since

log = structlog.get_logger("requests")

# Callers choose the id, and it appears in every record and in a header.
VALID_ID = re.compile(r"[\w.-]{1,128}", re.ASCII)


def client_address(request: Request) -> str | None:
    """Clients can forge `X-Forwarded-For`, unless your proxy replaces it."""
    forwarded = request.headers.get("x-forwarded-for", "").split(",")[0].strip()
    return forwarded or (request.client and request.client.host)


async def log_request(request: Request, call_next):
    given = request.headers.get("x-request-id") or request.headers.get("x-correlation-id") or ""
    request_id = given if VALID_ID.fullmatch(given) else str(uuid.uuid4())
    method = request.method
    path = request.url.path
    start = time.perf_counter()
    # After routing, `/crates/7` becomes `/crates/{number}`.
    current.set(
        {
            "request_id": request_id,
            "route": lambda: f"{method} {getattr(request.scope.get('route'), 'path', path)}",
        }
    )
    log.info(
        "Request started",
        method=method,
        path=path,
        address=client_address(request),
        user_agent=request.headers.get("user-agent"),
    )
    try:
        response = await call_next(request)
    except Exception as error:
        log.exception("Unhandled exception")
        sentry_sdk.capture_exception(error, tags={"request_id": request_id})
        response = JSONResponse(
            {"error": "Internal error", "request_id": request_id, "time": datetime.now(UTC).isoformat()}, 500
        )
    took_ms = milliseconds_since(start)
    response.headers.update({"X-Request-ID": request_id, "X-Process-Time-Ms": str(took_ms)})
    log.info("Request finished", status=response.status_code, took_ms=took_ms)
    return response
