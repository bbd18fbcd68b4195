"""The jobs of the orchard. Files stand in for a broker such as Redis, so that the example needs no other server."""

import os

import structlog
from celery import Celery

import app_logging.jobs  # noqa: F401

log = structlog.get_logger("orchard.mail")

folder = os.environ.get("QUEUE_FOLDER", "queue")
os.makedirs(folder, exist_ok=True)
celery = Celery("orchard", broker="filesystem://")
celery.conf.broker_transport_options = {
    "data_folder_in": folder,
    "data_folder_out": folder,
    "control_folder": f"{folder}-control",
}
celery.conf.worker_enable_remote_control = False


@celery.task(name="send_code", autoretry_for=[ConnectionError], max_retries=1, default_retry_delay=0)
def send_code(account: str, *, code: str):
    if account.endswith(".invalid"):
        raise ConnectionError(f"No mail server for {account}")
    log.info(f"Sent the code {code} to {account}")
    return {"sent_to": account}
