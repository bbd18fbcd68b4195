import { expect, test } from "vitest";
import { placeOf } from "./place";

test.each([
  ["su", { kind: "function", from: 0 }],
  ["sum(ra", { kind: "function", from: 4 }],
  ['{a="1", b', { kind: "label", selector: '{a="1"}' }],
  ['{a="x,{", b=~"p', { kind: "label value", name: "b", selector: '{a="x,{"}', isQuoted: true, from: 14 }],
  ['{a="1"} |= "x" | js', { kind: "stage", logQuery: '{a="1"} |= "x" ' }],
  ['{a="1"} | json | b!=', { kind: "field value", name: "b", logQuery: '{a="1"} | json ', isQuoted: false }],
  ['{a="1"} | json | unwrap ', { kind: "field" }],
  ["sum by (a, ", { kind: "field", logQuery: "" }],
  ['rate({a="1"} [', { kind: "window" }],
])("after %s, the editor knows what fits", (before, expected) => {
  expect(placeOf(before)).toMatchObject(expected);
});

test.each(['{a="1"} |= "te', '{a="1"} | json != "te', "two words", '{a="1"} '])(
  "after %s, nothing is suggested",
  (before) => {
    expect(placeOf(before)).toBeUndefined();
  },
);
