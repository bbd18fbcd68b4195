"""Logs the jobs of Celery, under the id of the request that queued them. Import it in the service and in the worker."""

import logging
import time

import sentry_sdk
import structlog
from celery import signals

from .context import current, request_id
from .events import milliseconds_since
from .redaction import redact

log = structlog.get_logger("jobs")

HEARTBEAT_SECONDS = 60


def cut(value) -> str:
    """Redacts first, because a part of an address is not recognized."""
    return str(redact(value))[:200]


@signals.setup_logging.connect
def keep_our_outputs(**_):
    # Celery's own records about jobs have the arguments and results in full.
    for name in ["celery.app.trace", "celery.worker.strategy", "celery.worker.request"]:
        logging.getLogger(name).setLevel(logging.CRITICAL)


@signals.worker_ready.connect
def start_heartbeat(sender, **_):
    log.info("Heartbeat")
    sender.timer.call_repeatedly(HEARTBEAT_SECONDS, lambda: log.info("Heartbeat"))


@signals.before_task_publish.connect
def pass_request_id(headers, **_):
    headers["request_id"] = request_id()


@signals.task_prerun.connect
def started(task_id, task, args, kwargs, **_):
    current.set({"request_id": task.request.get("request_id"), "job_id": task_id, "job": task.name})
    task.request.started = time.perf_counter()
    # Only a name tells that an argument is secret.
    log.info("Job started", arguments=cut({**dict(enumerate(args)), **kwargs}))


@signals.task_success.connect
def succeeded(sender, result, **_):
    log.info("Job finished", result=cut(result), took_ms=milliseconds_since(sender.request.started))


@signals.task_retry.connect
def retried(reason, **_):
    log.warning("Job will be retried", reason=cut(reason))


@signals.task_failure.connect
def failed(exception, einfo, **_):
    stack = redact(einfo.traceback)[-500:]
    log.error(
        "Job failed", exception={"type": type(exception).__name__, "message": cut(exception), "stack": stack}
    )
    sentry_sdk.capture_exception(exception, tags={"request_id": request_id()})


@signals.task_postrun.connect
def ended(**_):
    current.set(None)


@signals.task_revoked.connect
def revoked(sender, request, **_):
    log.warning("Job revoked", request_id=request.get("request_id"), job_id=request.id, job=sender.name)
