"""Runs the jobs of the orchard: `python worker.py`."""

import app_logging
from tasks import celery

app_logging.configure("orchard-worker")
celery.worker_main(["--quiet", "worker", "--pool=solo", "--without-heartbeat"])
