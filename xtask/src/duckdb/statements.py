"""Generates typed JSON rows, and statements about them in the dialects of Larch and of DuckDB.

A statement is one text. The few places where the dialects differ on purpose are marked, and `in_dialect` resolves them.
"""

import datetime
import re

WORDS = ["ann", "Ann", "bob", "Zoë", "a b", "", "shop", "it's", "10 items", "true story", "/pay", "-"]
DIGITS = ["7", "007", "10", "9", "1.10", "1.1", "10.0", "1e3", "503", "-1", "00ab", "12e4f"]
SMALL = [0, 1, 2, 3, 7, 9, 10, -1, -12, 200, 404, 503, 1000]
DECIMALS = ["10", "10.0", "1e1", "503.0", "503", "2.5", "2.50", "3.5", "-0.5", "0.125", "0.0", "1e-3", "99.99", "1.5E3", "-7.25"]
LARGE = [1790000000000005000 + step for step in (0, 1, 2, 127, 256, 1000)] + [2**53 + 1, 2**53, -(2**53) - 1, 2**62]
START = datetime.datetime(2026, 3, 9, 22, tzinfo=datetime.timezone.utc)
COMPARISONS = ["=", "=", "<>", "<", "<=", ">", ">="]

FIELDS = {
    "integer": ["n", "status", "o.n"],
    "large": ["order_id", "parent_id"],
    "decimal": ["price", "took"],
    "time": ["created", "ended"],
    "date": ["due"],
    "boolean": ["ok", "cached"],
    "text": ["name", "route", "code"],
}
NUMBERS = ["integer", "large", "decimal"]


def in_dialect(statement, is_duckdb):
    """Resolves each «text for Larch¦text for DuckDB»."""
    return re.sub("«(.*?)¦(.*?)»", lambda found: found[2 if is_duckdb else 1], statement)


def quoted(text):
    return "'" + text.replace("'", "''") + "'"


def random_time(chance):
    return START + datetime.timedelta(minutes=30 * chance.randrange(30), milliseconds=chance.choice([0, 0, 0, 120, 500]))


def spell_time(chance):
    time = random_time(chance).astimezone(datetime.timezone(datetime.timedelta(hours=chance.choice([0, 0, 1, -5]))))
    return time.isoformat(timespec="milliseconds" if time.microsecond or chance.random() < 0.2 else "seconds").replace("+00:00", "Z")


def generate_line(chance, number):
    """Returns a JSON object in which each field is sometimes absent, and sometimes null."""
    values = {
        "n": chance.choice(SMALL),
        "status": chance.choice([200, 200, 404, 503, 10]),
        "o": f'{{"n":{chance.choice(SMALL)}}}',
        "order_id": chance.choice(LARGE),
        "parent_id": chance.choice(LARGE),
        "price": chance.choice(DECIMALS),
        "took": chance.choice(DECIMALS),
        "created": f'"{spell_time(chance)}"',
        "ended": f'"{spell_time(chance)}"',
        "due": f'"{random_time(chance).date()}"',
        "ok": chance.choice(["true", "false"]),
        "cached": chance.choice(["true", "false"]),
        "name": f'"{chance.choice(WORDS)}"',
        "route": f'"{chance.choice(WORDS)}"',
        "code": f'"{chance.choice(DIGITS)}"',
    }
    members = [f'"id":{number}']
    for name, value in values.items():
        if chance.random() < 0.9:
            members.append(f'"{name}":{value if chance.random() < 0.95 else "null"}')
    return "{" + ",".join(members) + "}"


class Writer:
    """Writes statements whose result has no ties in its order."""

    def __init__(self, chance):
        self.chance = chance

    def one_of(self, *choices):
        choice = self.chance.choice(choices)
        return choice() if callable(choice) else choice

    def kind(self):
        return self.chance.choice(list(FIELDS))

    def similar_kind(self, kind):
        # DuckDB rounds a large integer that meets a decimal.
        groups = [["integer", "decimal"], ["time", "date"]]
        return self.chance.choice(next((group for group in groups if kind in group), [kind]))

    def field(self, kind):
        return self.chance.choice(FIELDS[kind])

    def literal(self, kind):
        chance = self.chance
        time = random_time(chance).replace(tzinfo=None)
        return {
            "integer": lambda: str(chance.choice(SMALL)),
            "large": lambda: str(chance.choice(LARGE)),
            "decimal": lambda: chance.choice(DECIMALS),
            "time": lambda: self.one_of("", "", "TIMESTAMP ") + quoted(self.one_of(str(time), time.isoformat(), f"{time.isoformat()}Z", str(time.date()))),
            "date": lambda: self.one_of("", "DATE ") + quoted(str(time.date())),
            "boolean": lambda: chance.choice(["true", "false"]),
            "text": lambda: quoted(chance.choice(WORDS + DIGITS)),
        }[kind]()

    def value(self, kind, depth=2):
        if depth == 0 or self.chance.random() < 0.45:
            return self.field(kind)

        def inner(other=kind):
            return self.value(other, depth - 1)

        def operand(other=kind):
            return self.one_of(lambda: inner(other), lambda: self.literal(other))

        general = [
            lambda: f"coalesce({inner()}, {operand()})",
            lambda: f"nullif({inner()}, {operand()})",
            lambda: f"{self.one_of('greatest', 'least')}({inner()}, {operand()})",
            lambda: f"CASE WHEN {self.condition(depth - 1)} THEN {inner()} ELSE {operand()} END",
        ]
        return self.one_of(*general, *self.computations(kind, inner, operand))

    def computations(self, kind, inner, operand):
        def cast(value, larch, duckdb=None):
            return f"«CAST¦TRY_CAST»({value} AS «{larch}¦{duckdb or larch}»)"

        def sign():
            return self.one_of("+", "-")

        return {
            "integer": [
                lambda: f"({inner()} {self.one_of('+', '-', '*')} {operand()})",
                lambda: f"({inner(self.one_of('integer', 'large'))} % {operand()})",
                lambda: f"({self.field('large')} % 1000 - {self.field('large')} % 1000)",
                lambda: cast(self.one_of(self.field("decimal"), inner("boolean"), "code"), "int", "bigint"),
                lambda: f"abs({inner()})",
                lambda: f"(- {inner()})",
                lambda: f"length({inner('text')})",
                lambda: f"strpos({inner('text')}, {self.one_of(*map(quoted, 'n0 '))})",
                lambda: f"EXTRACT({self.one_of('hour', 'minute', 'day', 'dow', 'year')} FROM {inner('time')})",
                lambda: f"({self.field('date')} - {self.field('date')})",
            ],
            "large": [
                lambda: f"({inner()} {sign()} {operand('integer')})",
                lambda: f"({inner()} - {operand()})",
                lambda: cast(inner(), "bigint"),
            ],
            "decimal": [
                lambda: f"({self.field('decimal')} {self.one_of('+', '-', '*')} {operand(self.similar_kind(kind))})",
                lambda: f"({inner(self.similar_kind(kind))} / «¦nullif(»{operand(self.similar_kind(kind))}«¦, 0)»)",
                lambda: f"{self.one_of('abs', 'floor', 'ceil', 'round', 'trunc')}({self.field('decimal')})",
                lambda: f"round({self.field('decimal')}, 1)",
                lambda: cast(self.one_of(inner("integer"), "code"), "float", "double"),
                lambda: f"EXTRACT(epoch FROM {self.field('time')} - {self.field('time')})",
            ],
            "time": [
                lambda: f"({inner()} {sign()} INTERVAL '90 minutes')",
                lambda: f"({inner()} {sign()} {operand('integer')} * INTERVAL '1 minute')",
                lambda: f"date_trunc({self.one_of(*map(quoted, ['hour', 'day']))}, {inner()})",
                lambda: cast(inner(), "timestamp"),
            ],
            "date": [lambda: cast(inner("time"), "date")],
            "boolean": [lambda: f"({self.condition(1)})", lambda: cast(inner("integer"), "boolean")],
            "text": [
                lambda: f"{self.one_of('lower', 'upper', 'trim')}({inner()})",
                lambda: f"({inner()} || {operand(self.one_of('text', 'integer', 'boolean'))})",
                lambda: f"concat({inner()}, {inner(self.one_of('text', 'integer', 'large'))})",
                lambda: f"substr({inner()}, {self.one_of(0, 1, 2)}, {self.one_of(1, 2, 5)})",
                lambda: f"{self.one_of('left', 'right')}({inner()}, {self.one_of(-1, 0, 2)})",
                lambda: f"replace({inner()}, '0', 'n')",
                lambda: f"split_part({inner()}, '.', {self.one_of(1, 2)})",
                lambda: cast(inner(self.one_of("integer", "large", "boolean", "text")), "text"),
            ],
        }[kind]

    def condition(self, depth=2):
        kind = self.kind()
        value = self.value(kind, min(depth, 1))
        negation = self.one_of("", "", "NOT ")
        op = self.chance.choice(COMPARISONS)
        tests = [
            lambda: f"{value} {op} {self.literal(kind)}",
            lambda: f"{value} {op} {self.literal(kind)}",
            lambda: f"{self.literal(kind)} {op} {value}",
            lambda: f"{value} {op} {self.value(self.similar_kind(kind), min(depth, 1))}",
            lambda: f"{value} {negation}BETWEEN {self.literal(kind)} AND {self.literal(kind)}",
            lambda: f"{value} {negation}IN ({', '.join(self.literal(kind) for _ in range(self.one_of(1, 2, 5)))}{self.one_of('', '', '', ', NULL')})",
            lambda: f"{value} IS {negation}NULL",
            lambda: f"({value} IS {negation}DISTINCT FROM {self.one_of(self.field(kind), self.literal(kind))})",
            lambda: self.one_of(f"{negation}{self.field('boolean')}", f"{self.field('boolean')} IS {negation}TRUE"),
            lambda: f"{self.value('text', 0)} {negation}«LIKE¦ILIKE» {self.one_of(*map(quoted, ['a%', '%N', '1_', '%0%']))}",
            lambda: f"{self.field('time')} - {self.field('time')} {op} INTERVAL '90 minutes'",
            self.comparison_with_text,
        ]
        if depth > 0:
            tests += [
                lambda: f"({self.condition(depth - 1)} {self.one_of('AND', 'OR')} {self.condition(depth - 1)})",
                lambda: f"NOT ({self.condition(depth - 1)})",
            ]
        return self.one_of(*tests)

    def comparison_with_text(self):
        kind = self.one_of(*NUMBERS, "boolean")
        return f"{self.field(kind)} {self.chance.choice(COMPARISONS)} {quoted(self.literal(kind))}"

    def aggregate(self):
        number = self.value(self.one_of(*NUMBERS), 1)
        small = self.value(self.one_of("integer", "decimal"), 1)
        anything = self.value(self.kind(), 1)
        call = self.one_of(
            "count(*)",
            f"count({self.one_of('', 'DISTINCT ')}{anything})",
            f"min({anything})",
            f"max({anything})",
            f"sum({number})",
            f"sum({self.one_of(f'DISTINCT {small}', self.field('boolean'), self.field('boolean') + '::int')})",
            # Large numbers that cancel out would leave only rounding errors.
            f"avg({self.one_of(small, f'abs({number})')})",
            f"{self.one_of('median', 'stddev', 'var_pop')}({small})",
            f"{self.one_of('bool_and', 'bool_or')}({self.value('boolean', 1)})",
        )
        return call + self.one_of("", "", "", lambda: f" FILTER (WHERE {self.condition(1)})")

    def source(self):
        return "FROM logs" + self.one_of("", lambda: f" WHERE {self.condition()}", lambda: f" WHERE {self.condition()}")

    def order(self):
        return f"{self.value(self.kind(), 1)}{self.one_of('', ' DESC')}"

    def statement(self):
        """Returns its text, and whether its rows are sorted."""
        kind = self.kind()
        other = self.similar_kind(kind)
        value = self.value(kind)
        aggregates = f"{self.aggregate()} AS v, {self.aggregate()} AS w"
        if self.chance.random() < 0.2:
            return self.one_of(
                lambda: f"SELECT id, {value} AS v {self.source()} ORDER BY {self.order()}, {self.order()}, id LIMIT 40",
                lambda: f"SELECT {value} AS k, {aggregates} {self.source()} GROUP BY k ORDER BY k DESC",
                lambda: f"SELECT k, v FROM (SELECT id AS k, {value} AS v {self.source()}) ORDER BY v, k LIMIT 40",
            ), True
        return self.one_of(
            lambda: f"SELECT id, {value} AS v, {self.value(self.kind())} AS w {self.source()}",
            lambda: f"SELECT id FROM logs WHERE {self.condition()}",
            lambda: f"SELECT {aggregates} {self.source()}",
            lambda: f"SELECT {value} AS k, {aggregates} {self.source()} GROUP BY k",
            lambda: f"SELECT {self.field(kind)} AS k, count(*) {self.source()} GROUP BY k HAVING max({value}) >= {self.literal(kind)}",
            lambda: f"SELECT {self.field(kind)}, {self.aggregate()} {self.source()} GROUP BY {self.one_of('1', 'ALL')}",
            lambda: "SELECT {0}, {1} FROM logs GROUP BY ROLLUP ({0})".format(self.field(kind), aggregates),
            lambda: f"SELECT DISTINCT {value} AS v, {self.field(self.kind())} AS w {self.source()}",
            lambda: f"SELECT {value} AS v {self.source()} {self.one_of('UNION', 'UNION', 'INTERSECT', 'EXCEPT')} SELECT {self.value(other)} {self.source()}",
            lambda: f"SELECT id FROM logs WHERE {value} {self.one_of('', 'NOT ')}IN (SELECT {self.value(other, 1)} {self.source()})",
            lambda: f"SELECT id FROM logs WHERE {value} {self.chance.choice(COMPARISONS)} (SELECT max({self.value(other, 1)}) {self.source()})",
            lambda: self.join(kind, other),
            lambda: self.window(kind),
        ), False

    def join(self, kind, other):
        own = self.field(kind)
        side = f"(SELECT id, {self.value(other, 1)} AS k {self.source()})"
        return self.one_of(
            f"SELECT count(*), count(b.id), sum(a.id) FROM logs a {self.one_of('', 'LEFT', 'FULL')} JOIN {side} b ON a.{own} = b.k",
            f"SELECT count(*), sum(a.id) FROM logs a JOIN logs b USING ({own.split('.')[-1]}) WHERE b.id < 50",
            f"SELECT a.id FROM logs a WHERE {self.one_of('', 'NOT')} EXISTS (SELECT 1 FROM {side} b WHERE b.k = a.{own} AND b.id < a.id)",
            f"SELECT a.id FROM logs a WHERE a.n > (SELECT avg(b.n) FROM logs b WHERE b.{self.field(other)} = a.{own})",
        )

    def window(self, kind):
        value = self.value(kind, 1)
        frame = self.one_of("", " ROWS 2 PRECEDING")
        partition = self.one_of("", f"PARTITION BY {self.field(self.kind())} ")
        call = self.one_of(
            f"{self.one_of('rank', 'dense_rank')}() OVER ({partition}ORDER BY {value})",
            f"lag({value}, 1, {self.literal(kind)}) OVER ({partition}ORDER BY {self.order()}, id)",
            f"{self.one_of('min', 'max', 'count')}({value}) OVER ({partition}ORDER BY id{frame})",
            f"sum({self.value(self.one_of(*NUMBERS), 1)}) OVER ({partition}ORDER BY id{frame})",
        )
        return f"SELECT id, {call} AS v {self.source()}"
