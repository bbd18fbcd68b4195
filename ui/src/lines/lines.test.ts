import { expect, test } from "vitest";
import { fieldsOf, logfmtKeys, parseLine } from "./fields";
import { summarize } from "./summary";

test.each([
  ['{"a":{"b-c":1.50,"":{"d":"x\\"y"}},"9":true,"n":null,"e":{}}', 'a_b_c=1.50 a_d=x"y _9=true'],
  ['{"list":[1,{"a":"]"},[2]],"id":1790812822494853001}', 'list=[1,{"a":"]"},[2]] id=1790812822494853001'],
  ['at=1 msg="a \\"b\\" c=d" empty= bare user.name=ann', 'at=1 msg=a "b" c=d user_name=ann'],
  ['GET "/x?a=1" 200 took=3ms', "took=3ms"],
  ['{"broken":', ""],
])("the fields of %s have LogQL's names", (line, expected) => {
  expect(
    parseLine(line)
      .map(({ name, value }) => `${name}=${value}`)
      .join(" "),
  ).toBe(expected);
});

test("a field that has the name of a label is renamed", () => {
  const row = { time: "1", line: "app=inner", labels: { app: "outer" }, cursor: "c" };
  expect(fieldsOf(row).map(({ name }) => name)).toEqual(["app_extracted", "app"]);
});

test.each([
  ['{"level":"info","user":"ann b","msg":"paid","n":1}', { message: "paid", rest: 'user="ann b"' }],
  ["level=info a=1 n=2", { message: "a=1", rest: "" }],
  ["GET /x took=3ms", { message: "GET /x took=3ms", rest: "" }],
])("%s shows its message first", (line, expected) => {
  expect(summarize({ time: "1", line, labels: {} }, ["n"])).toEqual(expected);
});

test("hostile lines are parsed within bounds", () => {
  expect(parseLine(`${'{"a":'.repeat(20_000)}1${"}".repeat(20_000)}`)[0]?.name.length).toBe(1024);
  expect(parseLine("a=1 ".repeat(50_000)).length).toBe(1000);
  expect(parseLine(`a=1${" ".repeat(250_000)}`).length).toBe(1);
  expect(parseLine('a="\\" '.repeat(40_000))).toEqual([]);
});

test("the keys of logfmt keep their spelling", () => {
  expect(Object.fromEntries(logfmtKeys('user.name=ann bare x-id="a b=c"'))).toEqual({
    user_name: "user.name",
    x_id: "x-id",
  });
});
