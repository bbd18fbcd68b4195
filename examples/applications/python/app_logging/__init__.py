"""Structured logging for Python services. Copy this folder, and call `configure()` at the start.

`web` needs Starlette or FastAPI, and `jobs` needs Celery. Leave out the one that you do not use.
"""

from .context import bind, request_id
from .events import audited, compliance, timed
from .outputs import configure

__all__ = ["audited", "bind", "compliance", "configure", "request_id", "timed"]
