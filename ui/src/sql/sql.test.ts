import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import type { Cell } from "../api/sql";
import type { Column, Table } from "../api/types";
import { findMistake } from "../logql/mistake";
import { withoutFormulas } from "../panels/files";
import { HOUR } from "../time/range";
import { exactText, layOut } from "./cells";
import { plotOf } from "./plot";
import { columnOf, selectionOf, startOf, statementFor, viewOf } from "./text";
import { FUNCTIONS, tokensOf } from "./tokens";

/** `table("a:text n:integer", …)` */
function table(columns: string, ...rows: Cell[][]): Table {
  const parsed = columns.split(" ").map((column) => column.split(":"));
  return { columns: parsed.map(([name, type]) => ({ name, type }) as Column), rows };
}

const minute = (count: number) => `2026-03-04T05:0${count}:00Z`;

test("tokens keep texts, paths and comments whole", () => {
  const tokens = tokensOf(`select left(a."b ""c".d, 5m), 'it''s -- x' /* 'y' */ # z\nfrom>='open`);
  expect(tokens.map(({ kind, text }) => `${kind} ${text}`)).toEqual([
    "keyword select",
    "function left",
    "symbol (",
    'name a."b ""c".d',
    "symbol ,",
    "number 5m",
    "symbol )",
    "symbol ,",
    "text 'it''s -- x'",
    "comment /* 'y' */",
    "comment # z",
    "keyword from",
    "symbol >=",
    "text 'open",
  ]);
});

test("the editor knows the functions that the documentation lists", () => {
  const page = readFileSync(new URL("../../../docs/sql.md", import.meta.url), "utf8");
  const list = page.split("| kind | functions |")[1]?.split("\n\n")[0] ?? "";
  expect(FUNCTIONS.toSorted()).toEqual([...list.matchAll(/`(\w+)`/g)].map(([, name]) => name).sort());
});

test.each([
  [{ name: "details_took_ms", jsonPath: ["details", "took_ms"] }, "details.took_ms"],
  [{ name: "order_x_id", jsonPath: ["order", 'x-"id'] }, '"order"."x-""id"'],
  [{ name: "pod_extracted" }, "field('pod')"],
  [{ name: "timestamp", jsonPath: ["timestamp"] }, "field('timestamp')"],
  [{ name: "level", jsonPath: ["level"] }, "level"],
])("the field %j is written %s", (field, expected) => {
  expect(columnOf(field)).toBe(expected);
});

test("a query becomes a statement about the same lines", () => {
  const range = { start: 0, end: HOUR };
  expect(statementFor(`{app="shop"} |= "it's"`, ["level", "group"], range)).toBe(
    `SELECT timestamp, level, "group", message\nFROM logs\nWHERE logql('{app="shop"} |= "it''s"')\nORDER BY timestamp DESC LIMIT 500`,
  );
  expect(statementFor('sum by (pod) (rate({app="shop"} | json [5m]))', [], range)).toBe(
    `SELECT time(1m) AS time, pod, count(*) AS lines\nFROM logs\nWHERE logql('{app="shop"} | json')\nGROUP BY time, pod ORDER BY time`,
  );
  expect(statementFor("", [], range)).toBe("");
});

test("a text opens in its own language", () => {
  expect(viewOf('# select\n{app="shop"}')).toEqual({ q: '# select\n{app="shop"}' });
  expect(viewOf("-- all\n(Select 1)")).toEqual({ lang: "sql", sql: "-- all\n(Select 1)" });
  expect(viewOf("select * from stream where @t > now() - 1d")).toMatchObject({ from: "now-1d", to: "now" });
});

test.each([
  ["a.timestamp>now()-1h30m and b.timestamp >= now() - 5m", "now-1h30m"],
  ["timestamp > NOW() - INTERVAL '2 Days'", "now-2d"],
  ["timestamp between '2026-03-04 05:00' and now()", "2026-03-04T05:00:00Z"],
  ["timestamp < now() - 1h -- timestamp > now() - 1d", undefined],
])("%s starts at %s", (condition, expected) => {
  expect(startOf(`select 1 from logs where ${condition}`, Date.UTC(2026, 5))).toBe(expected);
});

test("suggestions come from the lines that the statement selects", () => {
  expect(selectionOf(`where logql('{a="it''s"}') and `, 99)).toBe(`{a="it's"}`);
  expect(selectionOf("where service_name = 'shop' and ", 99)).toBe('{service_name="shop"}');
  expect(selectionOf("where service_name = 'sh'", 24)).toBe('{service_name=~".+"}');
});

test("a mistake is found at its line and column", () => {
  const statement = "SELECT 1,\n  '😀', cout(*)";
  const { from, to } = findMistake(statement, "line 2, column 8: unknown function cout") ?? {};
  expect(statement.slice(from, to)).toBe("cout");
});

test("the values of a column line up, and the details lose no digit", () => {
  const result = table("t:timestamp f:float", [minute(1), 1.5], [null, 2 / 3], [minute(2), 0.00001234]);
  const [time, float] = layOut(result, true);
  expect(result.rows.map(([t = null, f = null]) => `${time?.format(t)} ${float?.format(f)}`)).toEqual([
    "2026-03-04 05:01:00 1.500",
    "NULL 0.667",
    "2026-03-04 05:02:00 1.23e-5",
  ]);
  expect(exactText("2026-03-04T05:06:07.123456789Z", { name: "t", type: "timestamp" }, true)).toBe(
    "2026-03-04 05:06:07.123456789",
  );
});

test("texts split series, and a time without rows is a gap", () => {
  const plot = plotOf(
    table("t:timestamp app:text n:integer", [minute(3), "a", 1], [minute(0), "a", 2], [minute(1), null, 9]),
  );
  expect(plot).toMatchObject({
    step: 60_000,
    series: [
      { name: "NULL", values: [null, 9, null, null] },
      { name: "a", values: [2, null, null, 1] },
    ],
  });
});

test("a result gets bars, or no chart, if nothing changes over time", () => {
  const latest = table("app:text t:timestamp n:integer", ["a", minute(1), 1], ["b", minute(2), 2]);
  expect(plotOf(latest)).toEqual({ kind: "rows", names: ["a", "b"], measures: [2] });
  expect(plotOf(table("t:timestamp line:text", [minute(1), "a"], [minute(2), "a"]))).toBeUndefined();
  const events = Array.from({ length: 40 }, (_, id) => [`r-${id % 39}`, minute(id % 9), id]);
  expect(plotOf(table("id:text t:timestamp n:integer", ...events))?.kind).toBe("rows");
  expect(plotOf(table("n:integer", [1], [2]))).toBeUndefined();
});

test("a spreadsheet runs no cell of a saved CSV file", () => {
  expect(withoutFormulas('a,b,c\n=1+1,-2,""\n"@x,""y""\n=z",,a;=b\n')).toBe(
    `a,b,c\n'=1+1,-2,""\n"'@x,""y""\n=z",,"a;=b"\n`,
  );
});
