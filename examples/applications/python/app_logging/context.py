"""The fields that all records of one request or job share."""

from contextvars import ContextVar

# Threads and tasks get a copy of the variable. They still share its dictionary, so each sees what the others bind.
current: ContextVar[dict | None] = ContextVar("log_fields", default=None)


def bind(**fields):
    """Adds fields, such as `user_id`, to all further records of the request or job."""
    if (shared := current.get()) is not None:
        shared.update(fields)


def request_id() -> str | None:
    """Send it as `X-Request-ID` when you call another service."""
    return (current.get() or {}).get("request_id")


def add_context(_logger, _method, record):
    """A processor for structlog. A field that is a function is called for each record."""
    shared = {name: value() if callable(value) else value for name, value in (current.get() or {}).items()}
    return {"request_id": None, "user_id": None, "route": None, **shared, **record}
