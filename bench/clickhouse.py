#!/usr/bin/env python3
"""Times ClickHouse on the questions of the phase `sql` of `larch-bench run`. Needs `pip install chdb cramjam`.

    larch-bench generate --workload fleet --seed 11 BODIES > NEEDLES
    bench/clickhouse.py BODIES NEEDLES DIR

The first run loads the bodies into DIR. Unlike Larch, the table knows the questions: each field that they name is a
typed column, and each needle has an index. ClickHouse runs inside this process, so its times include no HTTP.
The answers are not checked; their rows can be compared with those that `larch-bench` prints.
"""

import argparse
import re
import statistics
import tempfile
import time

import chdb.session
import cramjam

# About 128 MiB of lines, so that the load makes few parts.
PUSHES_PER_INSERT = 256

CREATE = r"""CREATE OR REPLACE TABLE loading (
    timestamp DateTime64(9, 'UTC') CODEC(Delta, ZSTD(3)),
    cluster LowCardinality(String), namespace LowCardinality(String),
    pod LowCardinality(String), service_name LowCardinality(String),
    line String, metadata Map(LowCardinality(String), String),
    level LowCardinality(String) MATERIALIZED lower(if(namespace = 'otel', metadata['severity_text'],
        extract(left(line, 60), '[=" ](info|warn|error|INFO|WARN|ERROR)[" ]'))),
    trace_id String MATERIALIZED metadata['trace_id'],
    request_id String MATERIALIZED simpleJSONExtractString(line, 'request_id'),
    email String MATERIALIZED simpleJSONExtractString(line, 'email'),
    plan LowCardinality(String) MATERIALIZED simpleJSONExtractString(line, 'plan'),
    route LowCardinality(String) MATERIALIZED simpleJSONExtractString(line, 'route') || metadata['http_route'],
    status UInt16 MATERIALIZED simpleJSONExtractUInt(line, 'status') + toUInt16OrZero(metadata['http_response_status_code']),
    duration_ms Float64 MATERIALIZED simpleJSONExtractFloat(line, 'duration_ms'),
    INDEX traces trace_id TYPE bloom_filter(0.001) GRANULARITY 1,
    INDEX requests request_id TYPE bloom_filter(0.001) GRANULARITY 1,
    INDEX emails email TYPE bloom_filter(0.001) GRANULARITY 1,
    INDEX words line TYPE text(tokenizer = splitByNonAlpha)
) ENGINE = MergeTree ORDER BY (namespace, service_name, timestamp) SETTINGS default_compression_codec = 'ZSTD(3)'"""

# The labels of the fleet are always cluster, namespace, pod and service_name.
INSERT = """INSERT INTO loading
SELECT fromUnixTimestamp64Nano(row.time.seconds * 1000000000 + row.time.nanos),
    labels[1], labels[2], labels[3], labels[4], row.line, CAST(row.metadata, 'Map(String, String)')
FROM (
    SELECT extractAll(stream.labels, '"([^"]*)"') AS labels, stream.rows AS rows
    FROM file('PATH', Protobuf, 'streams Array(Tuple(labels String, rows Array(Tuple(
        time Tuple(seconds Int64, nanos Int64), line String, metadata Array(Tuple(name String, value String))))))')
    ARRAY JOIN streams AS stream
) ARRAY JOIN rows AS row
SETTINGS format_schema_source = 'string', format_schema_message_name = 'Push', format_schema = 'syntax = "proto3";
    message Push { repeated Stream streams = 1; }
    message Stream { string labels = 1; repeated Row rows = 2; }
    message Row { Time time = 1; string line = 2; repeated Pair metadata = 3; }
    message Time { int64 seconds = 1; int64 nanos = 2; }
    message Pair { string name = 1; string value = 2; }'"""


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    for name in ["bodies", "needles", "dir"]:
        parser.add_argument(name)
    parser.add_argument("--runs", type=int, default=5)
    options = parser.parse_args()

    database = chdb.session.Session(options.dir)
    if ask(database, "EXISTS TABLE logs") == ["0"]:
        load(database, options.bodies, options.dir)
    # This cache remembers which granules matched in the run before. Larch bypasses its result cache too.
    database.query("SET use_query_condition_cache = 0")
    size = "SELECT version(), sum(rows), round(sum(bytes_on_disk) / 1048576) FROM system.parts WHERE active AND table = 'logs'"
    print("ClickHouse {}: {} rows in {} MiB. Medians of {} runs.\n".format(*ask(database, size)[0].split("\t"), options.runs))
    print("| query | ms | first ms | CPU ms | rows |\n|---|---|---|---|---|")
    for name, statement in questions(options.needles).items():
        millis = []
        cpu_millis = []
        for _ in range(options.runs):
            start = time.perf_counter()
            cpu_start = time.process_time()
            rows = ask(database, statement)
            millis.append((time.perf_counter() - start) * 1000)
            cpu_millis.append((time.process_time() - cpu_start) * 1000)
        median = statistics.median(millis)
        cpu_median = statistics.median(cpu_millis)
        print(f"| {name} | {median:.1f} | {millis[0]:.1f} | {cpu_median:.1f} | {len(rows)} |", flush=True)


def questions(needles_path):
    """Returns the statements by their names in `larch-bench`. Each needle is the last text of a LogQL query."""
    with open(needles_path) as file:
        trace, uuid, _, address, email = re.findall(r'"([^"]*)"$', file.read(), re.MULTILINE)
    cluster = "cluster = 'prod'"
    shop = "namespace = 'shop'"
    ingress = "namespace = 'ingress'"

    def rows(condition):
        return f"SELECT * FROM logs WHERE {condition} ORDER BY timestamp DESC"

    def newest(condition):
        return rows(condition) + " LIMIT 1000"

    def hourly(key, condition, value="count()"):
        return f"SELECT toStartOfHour(timestamp), {key}, {value} FROM logs WHERE {condition} GROUP BY ALL"

    def containing(text):
        return f"hasAllTokens(line, '{text}') AND position(line, '{text}') > 0"

    return {
        "newest 1000": newest(shop),
        "newest 1000 errors": newest(f"{shop} AND level = 'error'"),
        "newest 1000 by field": newest(f"{shop} AND status >= 500"),
        "needle: trace in metadata": rows(f"{cluster} AND trace_id = '{trace}'"),
        "needle: uuid": rows(f"{cluster} AND {containing(uuid)}"),
        "needle: uuid by json": rows(f"{shop} AND request_id = '{uuid}'"),
        "needle: address": rows(f"{cluster} AND {containing(address)}"),
        "needle: email by json": rows(f"{shop} AND email = '{email}'"),
        "volume by level": hourly("level", cluster),
        "volume by level, json": hourly("level", shop),
        "drilldown: one field": hourly("plan", f"{shop} AND plan != ''"),
        "json: errors by route": hourly("route", f"{shop} AND status >= 500"),
        "json: p99 by route": hourly("route", f"{shop} AND route != ''", "quantileExact(0.99)(duration_ms)"),
        "metadata: by route": hourly("route", "namespace = 'otel' AND status >= 400"),
        "pattern: by status": hourly("""extract(line, 'HTTP/1.1" ([0-9]+)')""", ingress),
        "regexp: by method": hourly("""extract(line, '"([A-Z]+) /')""", ingress),
        "text: exceptions": hourly("service_name", "namespace = 'billing' AND hasToken(line, 'IllegalStateException')"),
        "text: two words, no case": hourly("namespace", f"{cluster} AND multiSearchAnyCaseInsensitive(line, ['timeout', 'refused'])"),
    }


def load(database, bodies_path, directory):
    """The table gets its name last, so that an interrupted load starts again."""
    database.query(CREATE)
    database.query("SYSTEM STOP MERGES loading")
    with open(bodies_path, "rb") as bodies:
        while pushes := read_pushes(bodies):
            with tempfile.NamedTemporaryFile(dir=directory) as file:
                file.write(pushes)
                file.flush()
                database.query(INSERT.replace("PATH", file.name))
    database.query("SYSTEM START MERGES loading")
    database.query("OPTIMIZE TABLE loading FINAL")
    database.query("RENAME TABLE loading TO logs")


def read_pushes(bodies):
    """Returns the next pushes in ClickHouse's format `Protobuf`: uncompressed, each after its length as a varint."""
    pushes = bytearray()
    for _ in range(PUSHES_PER_INSERT):
        block = bodies.read(int.from_bytes(bodies.read(4), "little"))
        if not block:
            break
        # A snappy block begins with that varint. Its last byte is the first one below 128.
        last = next(index for index, byte in enumerate(block) if byte < 128)
        pushes += block[: last + 1] + bytes(cramjam.snappy.decompress_raw(block))
    return pushes


def ask(database, statement):
    return database.query(statement, "TSV").bytes().decode().splitlines()


if __name__ == "__main__":
    main()
