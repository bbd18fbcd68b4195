"""Formats the records of structlog and `logging`, and writes them to the console, a file, Larch and Sentry."""

import logging
import logging.handlers
import os
import sys
import traceback

import sentry_sdk
import structlog
from opentelemetry.exporter.otlp.proto.http.log_exporter import OTLPLogExporter
from opentelemetry.sdk.logs import LoggerProvider
from opentelemetry.sdk.logs.export import BatchLogRecordProcessor
from opentelemetry.sdk.resources import Resource
from structlog.processors import CallsiteParameter, CallsiteParameterAdder
from structlog.stdlib import ProcessorFormatter

from .context import add_context
from .redaction import redact


def configure(service: str):
    """Reads the variables `LOG_*`, `LARCH_*` and `SENTRY_DSN`. `LOG_SERVICE` replaces the name."""
    setting = os.environ.get
    origin = {
        "service": setting("LOG_SERVICE", service),
        "environment": setting("LOG_ENVIRONMENT", "development"),
    }
    is_production = origin["environment"] == "production"
    processors = [
        structlog.stdlib.add_log_level,
        structlog.stdlib.add_logger_name,
        structlog.processors.TimeStamper(fmt="iso", utc=True),
        CallsiteParameterAdder(
            [CallsiteParameter.MODULE, CallsiteParameter.FUNC_NAME, CallsiteParameter.LINENO],
            additional_ignores=["app_logging.events", "contextlib"],
        ),
        add_context,
        add_exception,
        lambda _logger, _method, record: {**origin, **record},
    ]
    structlog.configure(
        processors=[structlog.stdlib.filter_by_level, *processors, ProcessorFormatter.wrap_for_formatter],
        logger_factory=structlog.stdlib.LoggerFactory(),
        wrapper_class=structlog.stdlib.BoundLogger,
    )

    def formatted(handler, renderer):
        last = [ProcessorFormatter.remove_processors_meta, finish, renderer]
        handler.setFormatter(ProcessorFormatter(foreign_pre_chain=processors, processors=last))
        return handler

    as_json = structlog.processors.JSONRenderer()
    handlers = [logging.NullHandler()]
    if setting("LOG_CONSOLE") != "false":
        handlers.append(formatted(logging.StreamHandler(sys.stdout), as_json if is_production else as_text))
    if path := setting("LOG_FILE"):
        handlers.append(
            formatted(PrivateFile(path, when="midnight", utc=True, backupCount=14, delay=True), as_json)
        )
    if address := setting("LARCH_ADDR"):
        handlers.append(formatted(LarchHandler(address, setting("LARCH_TOKEN"), origin), as_json))
    logging.basicConfig(level=setting("LOG_LEVEL", "info").upper(), handlers=handlers, force=True)
    # Otherwise, a failing handler prints its record to stderr, without redaction.
    logging.raiseExceptions = False
    if is_production and setting("SENTRY_DSN"):
        # Its integrations would add requests, local variables and records.
        sentry_sdk.init(
            environment=origin["environment"],
            default_integrations=False,
            data_collection={"stack_frame_variables": False, "frame_context_lines": 0},
            before_send=lambda event, _hint: redact(event),
        )


def add_exception(_logger, _method, record):
    given = record.pop("exc_info", None)
    # It is an exception, the tuple of `sys.exc_info()`, or True for the exception that is being handled.
    error = given[1] if isinstance(given, tuple) else sys.exception() if given is True else given
    if error:
        stack = "".join(traceback.format_tb(error.__traceback__))
        record["exception"] = {"type": type(error).__name__, "message": str(error), "stack": stack}
    return record


def finish(_logger, _method, record):
    names = {"event": "message", "func_name": "function", "lineno": "line"}
    return redact({names.get(name, name): value for name, value in record.items()})


def as_text(logger, method, record):
    if isinstance(error := record.get("exception"), dict):
        record["exception"] = f"{error.get('stack')}{error.get('type')}: {error.get('message')}"
    renderer = structlog.dev.ConsoleRenderer(colors=sys.stdout.isatty(), event_key="message")
    return renderer(logger, method, {name: value for name, value in record.items() if value is not None})


class PrivateFile(logging.handlers.TimedRotatingFileHandler):
    def _open(self):
        return open(
            self.baseFilename, "a", encoding="utf-8", opener=lambda path, flags: os.open(path, flags, 0o600)
        )


class LarchHandler(logging.Handler):
    """Queues each line for OpenTelemetry, whose thread sends batches and retries. A full queue drops lines."""

    def __init__(self, address: str, token: str | None, origin: dict):
        super().__init__()
        exporter = OTLPLogExporter(
            f"{address}/otlp/v1/logs", headers={"Authorization": f"Bearer {token}"} if token else {}
        )
        resource = Resource(
            {"service.name": origin["service"], "deployment.environment.name": origin["environment"]}
        )
        provider = LoggerProvider(resource=resource)
        provider.add_log_record_processor(BatchLogRecordProcessor(exporter))
        self.logger = provider.get_logger("app_logging")
        # Each failure to send would cause more lines to send.
        self.addFilter(lambda record: not record.name.startswith(("opentelemetry", "urllib3")))

    def emit(self, record):
        try:
            self.logger.emit(timestamp=int(record.created * 1e9), body=self.format(record))
        except Exception:
            self.handleError(record)
