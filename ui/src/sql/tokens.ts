// The words of Larch's SQL, and a tokenizer that accepts any unfinished statement.

export interface Token {
  /** A name includes its path and quotes: `details."x-id"`. */
  kind: "comment" | "text" | "number" | "keyword" | "function" | "name" | "symbol";
  from: number;
  text: string;
}

/** The columns of `*`. */
export const COLUMNS = ["timestamp", "level", "message", "labels", "metadata", "line"];

export const KEYWORDS =
  `ALL AND AS ASC BETWEEN BY CASE CAST CROSS DESC DISTINCT ELSE END EXCEPT EXISTS EXPLAIN EXTRACT
  FALSE FILTER FROM FULL GROUP HAVING ILIKE IN INNER INTERSECT INTERVAL IS JOIN LEFT LIKE LIMIT NOT NULL NULLS OFFSET ON
  OR ORDER OUTER OVER PARTITION RIGHT SELECT THEN TRUE UNION USING WHEN WHERE WITH`.split(/\s+/);

/** A test compares them with docs/sql.md. */
export const FUNCTIONS =
  `approx_distinct avg bool_and bool_or count first_value last_value max median min percentile
  stddev stddev_pop string_agg sum var var_pop cume_dist dense_rank lag lead nth_value ntile percent_rank rank row_number
  abs ceil exp floor ln log10 log2 number power round sqrt trunc concat concat_ws contains ends_with left length lower
  ltrim octet_length regexp_extract regexp_like regexp_replace replace right rtrim split_part starts_with strpos substr
  trim upper current_date date_bin date_part date_trunc from_unixtime now time to_char to_timestamp to_unixtime coalesce
  field greatest has json_get label least logql meta nullif`.split(/\s+/);

const NAME_PART = String.raw`(?:[\p{L}_@$][\p{L}\w]*|(?:"[^"]*"?)+)`;
const TOKEN = new RegExp(
  [
    String.raw`(?<comment>(?:--|#)[^\n]*|/\*.*?(?:\*/|$))`,
    "(?<text>(?:'[^']*'?)+)",
    String.raw`(?<number>\d[\w.]*)`,
    String.raw`(?<name>${NAME_PART}(?:\.${NAME_PART}?)*)(?=(?<call>\()|)`,
    String.raw`->>?|::|[<>!]=|<>|\S`,
  ].join("|"),
  "gsu",
);

export function tokensOf(statement: string): Token[] {
  return [...statement.matchAll(TOKEN)].map(({ 0: text, index, groups = {} }) => ({
    kind: kindOf(text, groups),
    from: index,
    text,
  }));
}

export function isKeyword(word: string): boolean {
  return KEYWORDS.includes(word.toUpperCase());
}

function kindOf(text: string, groups: Record<string, string | undefined>): Token["kind"] {
  if (groups.call && FUNCTIONS.includes(text.toLowerCase())) return "function";
  if (groups.name) return isKeyword(text) ? "keyword" : "name";
  return (["comment", "text", "number"] as const).find((kind) => groups[kind]) ?? "symbol";
}
