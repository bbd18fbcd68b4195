// Finds the place in a query that an error of the server is about.

export interface Mistake {
  from: number;
  to: number;
  text: string;
}

/** Reads `parse error at line 1, col 17: …`, errors that quote a stage, and SQL's `line 1, column 17: …`. */
export function findMistake(query: string, error: string): Mistake | undefined {
  const position = /(?:at |^)line (\d+), col(?:umn)? (\d+): (?:syntax error: )?(.*)/s.exec(error);
  if (position) {
    const [, line, column, text = ""] = position;
    const lines = query.split("\n");
    const index = Math.max(Number(line) - 1, 0);
    // The server counts characters, and JavaScript their UTF-16 units.
    const before = [
      ...lines.slice(0, index),
      [...(lines[index] ?? "")].slice(0, Number(column) - 1).join(""),
    ];
    const from = Math.min(before.join("\n").length, Math.max(query.trimEnd().length - 1, 0));
    const token = /^(\w+|"[^"]*"?|'[^']*'?|`[^`]*`?|.)/su.exec(query.slice(from))?.[0] ?? "";
    return { from, to: from + token.length, text: text.replace("$end", "end of the query") };
  }
  const [, stage = "", text = ""] = /stage '(.*?)' : (.*)/s.exec(error) ?? [];
  const from = stage ? query.indexOf(stage) : -1;
  return from < 0 ? undefined : { from, to: from + stage.length, text };
}
