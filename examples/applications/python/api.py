"""The API of the orchard: `python api.py`. Any account can sign in with the password in `DEMO_PASSWORD`."""

import os
import secrets
import sqlite3
import time
import zlib
from collections import Counter
from contextlib import closing

import structlog
import uvicorn
from fastapi import FastAPI, HTTPException, Request
from pydantic import BaseModel

import app_logging
from app_logging import audited, compliance, timed
from app_logging.web import client_address, log_request
from tasks import send_code

app_logging.configure("orchard-api")
log = structlog.get_logger("orchard.api")
app = FastAPI()
app.middleware("http")(log_request)

PASSWORD = os.environ.get("DEMO_PASSWORD", "ripe-apples")
DATABASE = os.environ.get("DATABASE", ":memory:")
MAX_ATTEMPTS = 5
WINDOW_SECONDS = 300
attempts = Counter()
window = 0


class Credentials(BaseModel):
    account: str
    password: str


def throttle(account: str, address: str | None):
    global window
    if window != (now := time.time() // WINDOW_SECONDS):
        window = now
        attempts.clear()
    attempts[account] += 1
    count = attempts[account]
    fields = dict(
        throttle="sign-in",
        account=account,
        address=address,
        count=count,
        maximum=MAX_ATTEMPTS,
        window_s=WINDOW_SECONDS,
    )
    if count == 1:
        log.info("Throttle: first attempt", **fields)
    elif count == MAX_ATTEMPTS * 0.8:
        log.warning("Throttle: 80% used", **fields)
    elif count > MAX_ATTEMPTS:
        log.warning("Throttle: blocked", **fields)
        raise HTTPException(429, "Too many attempts")


@app.post("/sign-in")
def sign_in(credentials: Credentials, request: Request):
    account = credentials.account
    address = client_address(request)
    throttle(account, address)
    with audited("sign-in", sensitive=True):
        if not secrets.compare_digest(credentials.password.encode(), PASSWORD.encode()):
            log.warning("Sign-in refused", account=account, address=address, reason="wrong password")
            raise HTTPException(401, "Wrong password")
        user_id = zlib.crc32(account.encode())
        app_logging.bind(user_id=user_id)
        attempts.pop(account, None)
        log.info("Throttle: reset", throttle="sign-in", account=account, address=address)
        # Careless on purpose: the record gets neither the password nor the account.
        log.info(f"Checked {credentials!r}", token=secrets.token_hex(), token_lifetime=3600)
        send_code.delay(account, code=f"{secrets.randbelow(10**6):06}")
    return {"user_id": user_id}


@app.get("/crates/{number}")
def crate(number: int):
    """Fails for crate 0, to show an unhandled exception."""
    with (
        timed("database", statement="select", table="crates"),
        closing(sqlite3.connect(DATABASE)) as database,
    ):
        (apples,) = database.execute("select 120 / ?", [number]).fetchone()
    compliance("Crate was read", action="read", regime="HIPAA")
    return {"number": number, "apples": int(apples)}


@app.get("/health")
def health():
    try:
        sqlite3.connect(DATABASE).close()
    except sqlite3.Error as error:
        log.error("Health check failed", dependency="database", error=error)
        raise HTTPException(503, "The database is down") from error
    return {"status": "ok"}


# Uvicorn's own access log would repeat each request, with the parameters of its URL.
uvicorn.run(app, port=int(os.environ.get("PORT", 8000)), log_config=None, access_log=False)
