import { expect, test } from "vitest";
import {
  combine,
  countable,
  innerLogQuery,
  type Source,
  searchedTexts,
  withAllValues,
  withFilter,
} from "./edit";
import { findMistake } from "./mistake";
import { ALL_SERVICES, kindOf, toQuery } from "./text";

test.each<[string, string, Source[], string]>([
  [ALL_SERVICES, "service_name=shop", ["stream"], '{service_name="shop"}'],
  ['{service_name="shop"}', "service_name=shop", ["stream"], '{service_name="shop"}'],
  ['{a="1"} | keep b | json', "id=7", ["json"], '{a="1"} | json | id="7" | keep b | json'],
  ['{a="1"} | label_format id=a', "id=7", ["stage"], '{a="1"} | label_format id=a | id="7"'],
  ['{a="1"}', "offset=7", ["json"], '{a="1"} | json | label_format offset_="{{.offset}}" | offset_="7"'],
  ['{service_name="shop"}', "service_name=bank", ["stream"], '{service_name="bank"}'],
  ['{a="1"}', "a!=1", ["stream"], '{service_name=~".+", a!="1"}'],
  ['{a="1", b!="2"} |= "x"', "b!=3", ["stream"], '{a="1", b!="2", b!="3"} |= "x"'],
  ['{a="1"} # why', "id=7", ["metadata"], '{a="1"} | id="7" # why'],
  ['({a="1"})', "id=7", ["json", "logfmt"], '({a="1"} | json | logfmt | id="7")'],
  ['{a="1"} | json | id="6" |= "x"', "id=7", ["json"], '{a="1"} | json |= "x" | id="7"'],
  ['{a="1"} | json x="y"', "id=7", ["json"], '{a="1"} | json x="y" | json | id="7"'],
  ['{a="1"} | id="6" or id="7"', "id=7", ["metadata"], '{a="1"} | id="6" or id="7" | id="7"'],
  ['{a="1"} |= `| id="7"`', "id=7", ["metadata"], '{a="1"} |= `| id="7"` | id="7"'],
  ['{a="1"}', 'm="} or `\n', ["metadata"], '{a="1"} | m="\\"} or `\\n"'],
])("in %s, a click on %s edits the query", (query, click, sources, expected) => {
  const [, name = "", not, value = ""] = /^(\w+)(!?)=(.*)$/s.exec(click) ?? [];
  expect(withFilter(query, { name, value, sources, excludes: not === "!" })).toBe(expected);
});

test("queries are combined, widened and counted", () => {
  expect(combine('{a="1"} |= "x"', `${ALL_SERVICES} | b="2"`)).toBe(
    '{a="1", service_name=~".+"} |= "x" | b="2"',
  );
  expect(withAllValues('{a="1", b="2"} | a!="3"', "a")).toBe('{b="2"} | a!="3"');
  expect(countable('({a="1"} |= "x" | b="2") # why')).toBe('{a="1"} |= "x" | b="2"');
  expect(countable('{a="1"} | json')).toBe('{a="1"} | json | drop __error__, __error_details__');
  expect(innerLogQuery('sum(rate({a="1"} | json | unwrap b [5m])) > 1')).toBe('{a="1"} | json');
  expect(searchedTexts('{a="1"} |= "x" or "y" != "z" |~ `(?i)a\\.b` |~ "(a+)+"')).toEqual(["x", "y", "a.b"]);
});

test.each([
  ["", ""],
  ['a.b "Two words" -c 500', ' |~ `(?i)a\\.b` |= "Two words" !~ "(?i)c" |= "500"'],
  ['v=2.4 a OR b AND -m="x y" offset=3', ' |~ "(?i)a|b" |= "offset=3" | json | logfmt | v="2.4" | m!="x y"'],
  ["-5 sum of", ' |= "-5" |~ "(?i)sum" |~ "(?i)of"'],
  ['{"a":1}', ' |~ `(?i)\\{"a":1\\}`'],
])("the words %s become a search", (words, stages) => {
  expect(toQuery(words)).toBe(ALL_SERVICES + stages);
});

test.each([
  ['# note\n({a="1"})', "logs"],
  ["sum by (a) (rate(", "metric"],
  ['100 * rate({a="1"}[1m])', "metric"],
  ["rate limit", "words"],
  ["500 - bad gateway", "words"],
])("%s is of the kind %s", (text, kind) => {
  expect(kindOf(text)).toBe(kind);
});

test.each([
  ['{a="🙂"}\n| jsn x', "parse error at line 2, col 7: syntax error: unexpected IDENTIFIER", "x"],
  ['{a="🙂"} oops', "parse error at line 1, col 9: syntax error", "oops"],
  ['{a="1"} |=', "parse error at line 1, col 11: syntax error: unexpected $end", "="],
  ['{a="1"} |~ "("', "parse error : stage '|~ \"(\"' : error parsing regexp", '|~ "("'],
])("the mistake in %s is found", (query, error, underlined) => {
  const mistake = findMistake(query, error);
  expect(query.slice(mistake?.from, mistake?.to)).toBe(underlined);
});
