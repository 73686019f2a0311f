/** A comment, a quoted string or name, a word, or a semicolon. One that is not closed runs to the end of the text. */
const TOKEN =
  /--.*|\/\*[^]*?(?:\*\/|$)|e'[^'\\]*(?:(?:\\[^]|'')[^'\\]*)*'?|'[^']*'?|"[^"]*"?|(\$(?:[a-z_]\w*)?\$)[^]*?(?:\1|$)|([a-z_][\w$]*|;)/gi;

/** The operation of each first keyword. Any other is `OTHER`, so that no text of the application is recorded. */
const OPERATIONS = new Map([
  ...`SELECT INSERT UPDATE DELETE MERGE WITH COPY CALL DO EXECUTE FETCH LOCK TRUNCATE CREATE ALTER DROP SET SHOW
    BEGIN COMMIT ROLLBACK SAVEPOINT RELEASE`
    .split(/\s+/)
    .map((keyword) => [keyword, keyword] as const),
  ["START", "BEGIN"],
  ["END", "COMMIT"],
  ["ABORT", "ROLLBACK"],
]);

export interface Statement {
  readonly operation: string;
  /** Whether it may wait for a row lock. */
  readonly canDeadlock: boolean;
  /** The offset of its first keyword in the text. */
  readonly start: number;
}

export const UNKNOWN_STATEMENT: Statement = { operation: "OTHER", canDeadlock: false, start: 0 };

/** Splits SQL at its semicolons, without parsing it. */
export function statementsIn(sql: string): Statement[] {
  const found: { keyword: string; words: Set<string>; start: number }[] = [];
  let isAtStart = true;
  for (const match of sql.matchAll(TOKEN)) {
    const word = match[2]?.toUpperCase();
    if (word === undefined) continue;
    // The body of a function or rule has semicolons of its own.
    if (word === ";") isAtStart = found.at(-1)?.keyword !== "CREATE";
    else if (isAtStart) {
      isAtStart = false;
      found.push({ keyword: word, words: new Set(), start: match.index });
    } else found.at(-1)?.words.add(word);
  }
  return found.map(({ keyword, words, start }) => ({
    operation: OPERATIONS.get(keyword) ?? "OTHER",
    canDeadlock: canDeadlock(keyword, words),
    start,
  }));
}

function canDeadlock(keyword: string, words: ReadonlySet<string>): boolean {
  const hasAny = (...some: string[]): boolean => some.some((word) => words.has(word));
  if (keyword === "COPY") return hasAny("STDIN");
  if (keyword === "SELECT") return hasAny("UPDATE", "SHARE") && !hasAny("NOWAIT", "LOCKED");
  if (keyword === "WITH") return hasAny("INSERT", "UPDATE", "DELETE", "MERGE");
  return ["INSERT", "UPDATE", "DELETE", "MERGE", "CALL"].includes(keyword);
}
