"""Runs the example applications against Larch, and checks their records. The server has no ingest rules.

Arguments: examples/applications, a copy of its folder `node` with the packages, `larch` and `larchctl`.
"""

import gzip
import http.server
import json
import os
import re
import socket
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

import requests

EXAMPLES, NODE, LARCH, LARCHCTL = (Path(argument).resolve() for argument in sys.argv[1:])
PASSWORD, WRONG_PASSWORD, ACCOUNT = "ripe okapi's lemur", "sour-quagga", "zebra@example.org"
SERVICES = {"orchard-gateway", "orchard-api", "orchard-worker"}
FIELDS = set(
    "timestamp level logger message service environment module function line request_id user_id route".split()
)
DEADLINE = time.monotonic() + 100

SETTINGS = """
auth_enabled: false
server: {http_listen_address: 127.0.0.1, http_listen_port: PORT, grpc_listen_address: 127.0.0.1, grpc_listen_port: 0}
common: {path_prefix: data, replication_factor: 1}
ingester: {wal: {disk_full_threshold: 0}}
"""

processes = []
web = requests.Session()
web.trust_env = False


class Sentry(http.server.BaseHTTPRequestHandler):
    """Keeps the reports that it gets."""

    reports = []

    def do_POST(self):
        body = self.rfile.read(int(self.headers["content-length"]))
        self.reports.append(
            (gzip.decompress(body) if self.headers["content-encoding"] == "gzip" else body).decode()
        )
        self.send_response(200)
        self.end_headers()

    def log_message(self, *_):
        pass


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


def wait_for(what, condition):
    while time.monotonic() < DEADLINE and all(process.poll() is None for process in processes):
        try:
            if result := condition():
                return result
        except requests.ConnectionError:
            pass
        time.sleep(0.2)
    raise AssertionError(f"waited in vain for {what}")


def query(larch, text):
    now = int(time.time())
    parameters = {"query": text, "start": now - 600, "end": now + 60, "step": 60, "limit": 5000}
    answer = web.get(f"{larch}/loki/api/v1/query_range", params=parameters, timeout=30)
    assert answer.ok, f"{text}: {answer.text}"
    return answer.json()["data"]["result"]


def records(larch, text):
    streams = query(larch, f'{{service_name=~".+"}} |= `{text}`')
    return [json.loads(line) for stream in streams for _, line, *_ in stream["values"]]


def send_requests(gateway, api):
    def sign_in(account, password, request_id):
        body, headers = {"account": account, "password": password}, {"X-Correlation-ID": request_id}
        return web.post(f"{gateway}/sign-in", json=body, headers=headers, timeout=30)

    answer = sign_in(ACCOUNT, PASSWORD, "the-request")
    assert answer.ok and answer.headers["X-Request-ID"] == "the-request", answer.text
    assert float(answer.headers["X-Process-Time-Ms"]) > 0
    assert sign_in("zebra@example.invalid", PASSWORD, "failing-job").ok
    assert sign_in(ACCOUNT, WRONG_PASSWORD, "refused").status_code == 401
    # Both services log this header.
    nested = json.dumps(json.dumps({"password": PASSWORD}))
    agent = f"{nested} db://ann:{WRONG_PASSWORD}@db ?to=zebra%40example.org"
    for service in [gateway, api]:
        assert web.get(f"{service}/crates/7", headers={"User-Agent": agent}, timeout=30).ok
    broken = web.post(
        f"{gateway}/sign-in",
        data=f"okapi {PASSWORD}",
        headers={"Content-Type": "application/json"},
        timeout=30,
    )
    assert broken.status_code == 400
    assert web.get(f"{gateway}/crates/7", timeout=30).ok and web.post(f"{gateway}/sign-out", timeout=30).ok
    failed = web.get(f"{gateway}/crates/0", timeout=30)
    assert failed.status_code == 500 and set(failed.json()) == {"error", "request_id", "time"}, failed.text
    return failed.json()["request_id"]


def check_records(larch, failed_id):
    for text, count in [("Job finished", 1), ("Job failed", 1), (failed_id, 7)]:
        wait_for(f"{count} records with {text}", lambda: len(records(larch, text)) >= count)
    found = records(larch, "the-request")
    assert {record["service"] for record in found} == SERVICES, found
    assert all(FIELDS <= set(record) and record["request_id"] == "the-request" for record in found), found
    ends = [record for record in found if record["message"] == "Request finished"]
    assert len(ends) == 2 and all(end["user_id"] and end["route"] == "POST /sign-in" for end in ends), ends
    assert any(record.get("token_lifetime") == 3600 for record in found), found
    # All three give the account the same pseudonym.
    pseudonym = records(larch, "Sign-in refused")[0]["account"]
    assert {record["service"] for record in found if pseudonym in str(record)} == SERVICES, found

    failed = records(larch, failed_id)
    assert {"GET /crates/{number}", "GET /crates/:number"} <= {record["route"] for record in failed}, failed
    assert len([record for record in failed if record.get("exception", {}).get("stack")]) == 2, failed
    assert "Job will be retried" in [record["message"] for record in records(larch, "failing-job")]
    wait_for(
        "reports to Sentry", lambda: all(text in str(Sentry.reports) for text in [failed_id, "failing-job"])
    )


def check_dashboard(larch):
    for panel in json.loads((EXAMPLES / "dashboard.json").read_text())["panels"]:
        for target in panel["targets"]:
            text = (
                target["expr"]
                .replace("$service", ".+")
                .replace("$__auto", "1m")
                .replace("$request_id", "the-request")
            )
            assert query(larch, text), f"the panel {panel['title']} has no data"


def check_secrets(folder, stored):
    files = list(folder.glob("*.log*"))
    assert len(files) == 3 and all(file.stat().st_mode & 0o777 == 0o600 for file in files), files
    places = {file.name: file.read_text() for file in [*files, *folder.glob("orchard-*.out")]}
    for place, text in {**places, "Larch": str(stored), "Sentry": str(Sentry.reports)}.items():
        leak = re.search(r".{0,200}(okapi|lemur|quagga|zebra|127\.0\.0\.1|code\W+\d{6}).{0,50}", text)
        assert "orchard" in text or "failing-job" in text, f"{place} has no records"
        assert not leak, f"{place} has a secret: {leak[0]}"


def run(folder):
    def start(name, *command, **variables):
        with open(folder / f"{name}.out", "w") as output:
            environment = {
                "PATH": os.environ["PATH"],
                **{key: str(value) for key, value in variables.items()},
            }
            processes.append(
                subprocess.Popen(command, cwd=folder, env=environment, stdout=output, stderr=output)
            )

    sentry = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Sentry)
    threading.Thread(target=sentry.serve_forever, daemon=True).start()
    ports = [free_port() for _ in range(3)]
    larch, api, gateway = (f"http://127.0.0.1:{port}" for port in ports)
    (folder / "larch.yaml").write_text(SETTINGS.replace("PORT", str(ports[0])))
    (folder / "database").mkdir()
    start("larch", LARCH, "-config.file=larch.yaml")
    wait_for("Larch", lambda: web.get(f"{larch}/ready", timeout=30).ok)
    common = dict(
        LARCH_ADDR=larch,
        LOG_ENVIRONMENT="production",
        LOG_PSEUDONYM_KEY="a key for all three",
        DEMO_PASSWORD=PASSWORD,
    )
    common.update(
        SENTRY_DSN=f"http://key@127.0.0.1:{sentry.server_port}/1",
        OTEL_BLRP_SCHEDULE_DELAY=200,
        C_FORCE_ROOT=1,
    )
    start(
        "orchard-api",
        sys.executable,
        "-B",
        EXAMPLES / "python/api.py",
        PORT=ports[1],
        LOG_FILE="api.log",
        DATABASE="database/orchard",
        **common,
    )
    start(
        "orchard-worker", sys.executable, "-B", EXAMPLES / "python/worker.py", LOG_FILE="worker.log", **common
    )
    start(
        "orchard-gateway",
        "node",
        NODE / "gateway.js",
        PORT=ports[2],
        API_ADDR=api,
        LOG_FILE="gateway.log",
        **common,
    )
    wait_for(
        "the gateway and the API",
        lambda: web.get(f"{api}/health", timeout=30).ok and web.get(f"{gateway}/crates/1", timeout=30).ok,
    )

    check_records(larch, send_requests(gateway, api))
    check_dashboard(larch)
    (folder / "database").rename(folder / "lost")
    assert web.get(f"{api}/health", timeout=30).status_code == 503
    wait_for("the failed health check", lambda: records(larch, '"dependency": "database"'))
    (folder / "lost").rename(folder / "database")
    stored = query(larch, '{service_name=~".+"}')
    processes[0].kill()
    processes[0].wait()
    assert web.get(f"{gateway}/crates/7", timeout=30).ok, "the applications need no Larch"
    check_secrets(folder, stored)


def main():
    subprocess.run([LARCHCTL, "rules", "test", EXAMPLES / "rules"], check=True, timeout=60)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        try:
            run(folder)
        except Exception:
            for output in sorted(folder.glob("*.out")):
                print(f"--- {output.name}\n{output.read_text()[-3000:]}")
            raise
        finally:
            for process in processes:
                process.kill()
                process.wait()
    print("One request was found in all three services, its secrets nowhere, and each panel has data.")


main()
