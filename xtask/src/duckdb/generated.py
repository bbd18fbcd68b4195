"""Compares the answers of Larch and DuckDB to generated statements. Both read the same lines of JSON.

Larch may refuse a statement, but it must never give another answer.
"""

import collections
import datetime
import decimal
import json
import math
import pathlib
import random
import time
import urllib.error

import duckdb
import pyarrow

from statements import Writer, generate_line, in_dialect

ROWS = 600

# More refusals would hide wrong answers.
MAX_REFUSED_SHARE = 0.02


def push_lines(call, lines):
    """Pushes them into two streams, and flushes the first half."""
    start = time.time_ns() - 60 * 10**9
    values = [[str(start + number), line] for number, line in enumerate(lines)]
    for half in values[: ROWS // 2], values[ROWS // 2 :]:
        call("/flush/all", "", "text/plain")
        streams = [{"stream": {"part": str(part)}, "values": half[part::2]} for part in range(2)]
        call("/loki/api/v1/push", json.dumps({"streams": streams}), "application/json")


def read_cell(cell, arrow_type):
    """Returns a cell of either database as the type that DuckDB has for its column."""
    if cell is None or pyarrow.types.is_string(arrow_type):
        return cell
    if pyarrow.types.is_boolean(arrow_type):
        return {"true": True, "false": False}.get(cell, cell)
    if pyarrow.types.is_temporal(arrow_type):
        moment = datetime.datetime.fromisoformat(str(cell))
        return moment.replace(tzinfo=moment.tzinfo or datetime.timezone.utc).astimezone(datetime.timezone.utc)
    number = decimal.Decimal(str(cell))
    is_integer = pyarrow.types.is_integer(arrow_type) or (pyarrow.types.is_decimal(arrow_type) and arrow_type.scale == 0)
    return int(number) if is_integer and number == int(number) else float(number) + 0.0


def read_rows(rows, types):
    return [tuple(read_cell(cell, arrow_type) for cell, arrow_type in zip(row, types)) for row in rows]


def difference(got, wanted, is_sorted):
    def key(row):
        # Rounding errors must not decide the order before a later column does. The exact values decide last.
        rounded = [f"{round(value, 6) + 0.0:.6g}" if isinstance(value, float) else repr(value) for value in row]
        return rounded, [value for value in row if isinstance(value, float)]

    def is_same(a, b):
        if isinstance(a, float) and isinstance(b, float):
            return math.isclose(a, b, rel_tol=1e-9, abs_tol=1e-9)
        return a == b

    if len(got) != len(wanted):
        return f"{len(got)} rows for {len(wanted)}"
    if not is_sorted:
        got = sorted(got, key=key)
        wanted = sorted(wanted, key=key)
    for own, other in zip(got, wanted):
        if len(own) != len(other) or not all(map(is_same, own, other)):
            return f"{own}, not {other}"
    return None


def compare_generated(call, ask, seed, count):
    """Returns the failures, and a summary."""
    chance = random.Random(seed)
    lines = [generate_line(chance, number) for number in range(ROWS)]
    push_lines(call, lines)
    pathlib.Path("typed.json").write_text("\n".join(lines), encoding="utf-8")
    database = duckdb.connect()
    database.sql("SET TimeZone = 'UTC'; SET threads = 1; CREATE TABLE logs AS FROM 'typed.json'")
    writer = Writer(chance)
    outcomes = collections.Counter()
    failures = []
    refusals = []
    while outcomes["compared"] + len(refusals) < count:
        marked, is_sorted = writer.statement()
        statement = in_dialect(marked, is_duckdb=False)
        try:
            table = pyarrow.table(database.sql(in_dialect(marked, is_duckdb=True)))
        except (duckdb.Error, OSError):
            outcomes["refused by DuckDB"] += 1
            continue
        try:
            rows = json.loads(ask(statement, "json"))["data"]["rows"]
        except urllib.error.HTTPError as error:
            (refusals if error.code == 400 else failures).append(f"{error.code}: {statement}\n    {error.read().decode()}")
            continue
        types = table.schema.types
        wanted = read_rows(zip(*(column.to_pylist() for column in table.columns)), types)
        try:
            problem = difference(read_rows(rows, types), wanted, is_sorted)
        except (ValueError, decimal.InvalidOperation) as error:
            problem = f"a value is not of the type in {types}: {error}"
        outcomes["compared"] += 1
        outcomes["with rows"] += bool(wanted)
        if problem:
            failures.append(f"differs: {statement}\n    {problem}")
    if len(refusals) > count * MAX_REFUSED_SHARE:
        failures += refusals
    return failures, f"of {count} generated statements (seed {seed}), Larch refused {len(refusals)}; {dict(outcomes)}"
