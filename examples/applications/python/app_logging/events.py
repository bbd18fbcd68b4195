"""Records for audits and slow calls. Use `audited` and `timed` in a `with` statement."""

import time
from contextlib import contextmanager
from datetime import UTC, datetime

import structlog

audit_log = structlog.get_logger("audit")
timing_log = structlog.get_logger("timing")


def milliseconds_since(start: float) -> float:
    return round((time.perf_counter() - start) * 1000, 1)


@contextmanager
def audited(operation: str, *, sensitive: bool = False):
    """Records the outcome of an operation. A failure is an error, and is raised again."""
    start = time.perf_counter()
    log = audit_log.bind(operation=operation, sensitive=sensitive)
    try:
        yield
    except Exception:
        log.exception("Audit", outcome="failure", took_ms=milliseconds_since(start))
        raise
    log.info("Audit", outcome="success", took_ms=milliseconds_since(start))


def compliance(message: str, *, action: str, regime: str):
    """Records an action that a regime such as HIPAA wants to be on file."""
    audit_log.info(
        f"[AUDIT] {message}", action=action, regime=regime, audit_time=datetime.now(UTC).isoformat()
    )


@contextmanager
def timed(call: str, *, threshold_ms: float = 1000, **fields):
    """Records the duration of a call: as a warning above the threshold, and otherwise for debugging."""
    start = time.perf_counter()
    try:
        yield
    finally:
        took_ms = milliseconds_since(start)
        if took_ms > threshold_ms:
            timing_log.warning("Slow call", call=call, took_ms=took_ms, threshold_ms=threshold_ms, **fields)
        else:
            timing_log.debug("Call", call=call, took_ms=took_ms, **fields)
