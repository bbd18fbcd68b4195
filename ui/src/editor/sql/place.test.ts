import { expect, test } from "vitest";
import { placeOf } from "./place";

const placeAtBar = (text: string) => placeOf(text.replace("|", ""), text.indexOf("|"));

test.each([
  ["-- first\nsel|", { kind: "statement", from: 9 }],
  ["select details.to| from logs", { kind: "expression", from: 7 }],
  ['select "x-r|"', { kind: "expression", from: 7 }],
  ["select a.re| from logs as a", { kind: "expression", from: 9 }],
  ["select * fr|", { kind: "keyword", from: 9 }],
  ["select a * b|", { kind: "expression" }],
  ["select count(*) from l|", { kind: "table" }],
  ["select 1 from logs where a = 'x' an|", { kind: "keyword" }],
  ["select 1 from logs b where b.app != 'sh|'", { kind: "value", name: "app", from: 37, isQuoted: true }],
  ["where user.plan not in ('a', 'it''s|", { kind: "value", name: "user.plan", isQuoted: true }],
  ["where app = |", { kind: "value", name: "app", isQuoted: false }],
  ["on a = b|", { kind: "expression" }],
])("at %s, the editor knows what fits", (text, expected) => {
  expect(placeAtBar(text)).toMatchObject(expected);
});

test.each(["select 1 as n|", "select 1 -- co|", "select concat('a|", "where a = 'x'|", "where a > 5m|"])(
  "at %s, nothing is suggested",
  (text) => {
    expect(placeAtBar(text)).toBeUndefined();
  },
);
