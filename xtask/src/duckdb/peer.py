"""Asks Larch and DuckDB the same statements about the same rows, and reads the files of Larch (`pip install duckdb pyarrow`).

usage: python3 peer.py HOST:PORT

It pushes the rows first, and writes its files into the current directory. LARCH_DUCKDB_SEED chooses other generated
statements, and LARCH_DUCKDB_STATEMENTS their number.
"""

import datetime
import functools
import json
import os
import pathlib
import random
import sys
import time
import urllib.error
import urllib.parse
import urllib.request

import duckdb
import pyarrow
import pyarrow.parquet

from generated import compare_generated, difference

ROWS = 20_000

# Larch shows a field as text, so a statement casts the numbers that it returns unchanged.
STATEMENTS = [
    "SELECT count(*), count(route), count(took), count(DISTINCT account), sum(took), avg(took), min(took), max(took) FROM logs",
    "SELECT route, level, count(*) FROM logs GROUP BY route, level",
    "SELECT route, avg(took) AS mean FROM logs WHERE status < 500 GROUP BY 1 HAVING count(*) > 100 ORDER BY mean DESC LIMIT 5",
    "SELECT app, median(took), stddev(took), var_pop(took) FROM logs GROUP BY app",
    "SELECT app, count(*) FILTER (WHERE status >= 500) / count(*), sum(CASE WHEN cached THEN took ELSE 0 END) FROM logs GROUP BY app",
    "SELECT app, level, count(*) FROM logs GROUP BY ROLLUP (app, level)",
    "SELECT CASE WHEN took < 100 THEN 'fast' WHEN took < 900 THEN 'slow' END AS speed, count(*) FROM logs GROUP BY speed",
    "SELECT floor(took / 100) AS bucket, count(*) FROM logs GROUP BY bucket ORDER BY bucket",
    "SELECT date_trunc('hour', timestamp) AS hour, count(*), max(timestamp) FROM logs GROUP BY hour ORDER BY hour",
    "SELECT EXTRACT(hour FROM timestamp) AS hour, bool_or(status = 503), bool_and(took > 1) FROM logs GROUP BY hour",
    "SELECT DISTINCT route, CAST(status AS int) FROM logs WHERE level <> 'info'",
    "SELECT timestamp, account, CAST(took AS double) FROM logs ORDER BY timestamp DESC LIMIT 50 OFFSET 20",
    "SELECT request, CAST(took AS double) AS ms FROM logs ORDER BY took DESC, timestamp LIMIT 20",
    "SELECT count(*) FROM logs WHERE NOT (route = '/cart' OR took BETWEEN 100 AND 500)",
    "SELECT count(*) FROM logs WHERE route NOT IN ('/cart', '/pay') AND status IN (404, 503)",
    "SELECT count(*) FROM logs WHERE route IS DISTINCT FROM '/cart' AND account ILIKE 'ZOË_1%'",
    "SELECT coalesce(route, 'none'), nullif(level, 'info'), count(*) FROM logs GROUP BY 1, 2",
    "SELECT DISTINCT upper(account), length(account), substr(account, 2, 3), split_part(account, '-', 2), app || route FROM logs",
    "SELECT count(*) FROM logs WHERE took > (SELECT avg(took) FROM logs WHERE app = 'shop')",
    "SELECT account, count(*) FROM logs WHERE request IN (SELECT request FROM logs WHERE status = 503) GROUP BY account",
    "SELECT count(*) FROM logs a WHERE NOT EXISTS (SELECT 1 FROM logs b WHERE b.request = a.request AND b.level = 'error')",
    "SELECT a.route, count(*), avg(b.took - a.took) FROM logs a JOIN logs b USING (request) WHERE a.app = 'shop' AND b.app = 'pay' GROUP BY 1",
    "SELECT count(*), count(b.request) FROM logs a LEFT JOIN logs b ON a.request = b.request AND b.status = 503 WHERE a.app = 'shop'",
    """SELECT count(*), count(a.request), count(b.request) FROM (SELECT request FROM logs WHERE status = 404) a
       FULL JOIN (SELECT request FROM logs WHERE status = 503) b ON a.request = b.request""",
    "SELECT request FROM logs WHERE status = 404 INTERSECT SELECT request FROM logs WHERE status = 503",
    "SELECT route FROM logs WHERE app = 'shop' UNION SELECT level FROM logs",
    """WITH totals AS (SELECT account, sum(took) AS total FROM logs GROUP BY account)
       SELECT account, rank() OVER (ORDER BY total DESC), total / sum(total) OVER () FROM totals""",
    """SELECT timestamp, lag(account) OVER w, avg(took) OVER (PARTITION BY app ORDER BY timestamp ROWS 3 PRECEDING)
       FROM logs WHERE status = 503 WINDOW w AS (PARTITION BY app ORDER BY timestamp)""",
    "SELECT route, string_agg(account, ',' ORDER BY timestamp) FROM logs WHERE took > 995 GROUP BY route",
]

EXPORT = "SELECT timestamp, account, route, CAST(status AS int) AS status, CAST(took AS double) AS took, cached = true AS cached FROM logs"


def call(address, path, body, content_type, tenant="fixed"):
    request = urllib.request.Request(f"http://{address}{path}", body.encode(), {"Content-Type": content_type, "X-Scope-OrgID": tenant})
    return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=120).read()


def ask(address, statement, form, tenant="fixed"):
    body = urllib.parse.urlencode({"query": statement, "format": form})
    return call(address, "/larch/api/v1/sql", body, "application/x-www-form-urlencoded", tenant)


def generate():
    """Returns rows with distinct times, in microseconds."""
    chance, start = random.Random(1), time.time_ns() // 1000 - ROWS * 5_000_001
    return [
        {
            "timestamp": start + number * 5_000_001,
            "app": chance.choice(["shop", "pay", "mail"]),
            "level": chance.choice(["info", "info", "warn", "error"]),
            "request": f"r-{chance.randrange(ROWS // 3)}",
            "account": f"{chance.choice(['kim', 'Zoë'])}-{chance.randrange(40)}",
            "route": chance.choice([None, "/cart", "/pay", "/search", "/sign-in", '/a,"b"', "/crates"]),
            "status": chance.choice([200] * 20 + [404, 503]),
            "took": chance.choice([None] + [chance.randrange(100_000) / 100] * 9),
            "cached": chance.choice([True, False, None]),
        }
        for number in range(ROWS)
    ]


def push(address, rows):
    streams = {}
    for row in rows:
        fields = {name: value for name, value in row.items() if name not in ("timestamp", "app")}
        streams.setdefault(row["app"], []).append([str(row["timestamp"] * 1000), json.dumps(fields)])
    body = {"streams": [{"stream": {"app": app}, "values": values} for app, values in streams.items()]}
    call(address, "/loki/api/v1/push", json.dumps(body), "application/json")


def rows_of(table):
    """Returns the rows of an Arrow table, with floats for all numbers and UTC for all times."""
    columns = []
    for column in table.columns:
        if pyarrow.types.is_timestamp(column.type):
            column = column.cast(pyarrow.timestamp("us"))
        elif pyarrow.types.is_integer(column.type) or pyarrow.types.is_decimal(column.type):
            column = column.cast(pyarrow.float64())
        columns.append(column.to_pylist())
    return list(zip(*columns))


def rows_of_json(answer):
    data = json.loads(answer)["data"]
    read = {"timestamp": lambda text: datetime.datetime.fromisoformat(text).replace(tzinfo=None), "integer": float, "float": float}
    readers = [read.get(column["type"], lambda value: value) for column in data["columns"]]
    return [tuple(None if value is None else reader(value) for reader, value in zip(readers, row)) for row in data["rows"]]


def main(address):
    rows = generate()
    push(address, rows[: ROWS // 2])
    call(address, "/flush/all", "", "text/plain")
    push(address, rows[ROWS // 2 :])
    table = pyarrow.Table.from_pylist(rows)
    database = duckdb.connect()
    database.register("logs", table.set_column(0, "timestamp", table["timestamp"].cast(pyarrow.timestamp("us"))))

    def query(statement):
        return pyarrow.table(database.sql(statement))

    failures = []

    def check(name, statement, read):
        is_sorted = "ORDER BY" in statement.rsplit(")", 1)[-1]
        try:
            wanted = rows_of(query(statement))
            problem = difference(read(), wanted, is_sorted) if wanted else "DuckDB has no rows"
        except urllib.error.HTTPError as error:
            problem = f"{error.code} {error.read().decode()}"
        if problem:
            failures.append(f"failed: {name}\n    {problem}")

    for statement in STATEMENTS:
        check(statement, statement, lambda: rows_of_json(ask(address, statement, "json")))
    for form in ["parquet", "arrow", "csv", "jsonl"]:
        pathlib.Path(f"export.{form}").write_bytes(ask(address, EXPORT, form))
    check("Parquet in pyarrow", EXPORT, lambda: rows_of(pyarrow.parquet.read_table("export.parquet")))
    check("Arrow in pyarrow", EXPORT, lambda: rows_of(pyarrow.ipc.open_stream("export.arrow").read_all()))
    check("Parquet in DuckDB", EXPORT, lambda: rows_of(query("FROM 'export.parquet'")))
    for form in ["csv", "jsonl"]:
        typed = f"SELECT * REPLACE (CAST(timestamp AS timestamptz) AS timestamp) FROM 'export.{form}'"
        check(f"{form} in DuckDB", EXPORT, lambda: rows_of(query(typed)))
    seed = int(os.environ.get("LARCH_DUCKDB_SEED", 1))
    count = int(os.environ.get("LARCH_DUCKDB_STATEMENTS", 2000))
    typed = [functools.partial(function, address, tenant=f"typed-{seed}") for function in (call, ask)]
    more_failures, summary = compare_generated(*typed, seed, count)
    failures += more_failures
    print(summary)
    if failures:
        sys.exit("\n".join(failures + [f"{len(failures)} failures"]))
    print(f"ok: {len(STATEMENTS)} other statements agree with DuckDB {duckdb.__version__}; it and pyarrow read our files")


if __name__ == "__main__":
    main(sys.argv[1])
