import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { type Client, type ClientKey, CLIENTS, type Feature, versionOf } from "./clients.ts";

const RESULTS_FILE = "test/support/compatibility/results.json";

/** The features that one passed test has shown for one client. */
export interface Claim {
  readonly test: string;
  readonly client: ClientKey;
  readonly version: string;
  readonly features: readonly Feature[];
  /** The requests of the client that were served, such as "Fetch 11, Produce 7". */
  readonly apis: string;
}

/** The last run of a test file in which every test passed. */
export interface FileResult {
  /** The arguments of the file's `verified()` calls at that time. */
  readonly declarations: readonly string[];
  readonly claims: readonly Claim[];
}

/** Results by test file. */
export type Results = ReadonlyMap<string, FileResult>;

export function readResults(): Results {
  const stored = JSON.parse(readFileSync(RESULTS_FILE, "utf8")) as Record<string, FileResult>;
  return new Map(Object.entries(stored));
}

export function writeResults(results: Results): void {
  const sorted = [...results.keys()].sort().map((file) => [file, results.get(file)] as const);
  writeFileSync(RESULTS_FILE, `${JSON.stringify(Object.fromEntries(sorted), null, 2)}\n`);
}

/** Returns the test files that call `verified()`. */
export function declaringFiles(): string[] {
  return ["test/compat", "test/e2e"]
    .flatMap((folder) =>
      readdirSync(folder, { recursive: true, encoding: "utf8" }).map((path) => `${folder}/${path}`),
    )
    .filter((file) => file.endsWith(".test.ts") && declarationsOf(file).length > 0)
    .sort();
}

/** Returns the arguments of each `verified()` call in a file, without regard to formatting. */
export function declarationsOf(file: string): string[] {
  return [...readFileSync(file, "utf8").matchAll(/\bawait verified\(([^)]*)\)/g)].map((match) =>
    match[1]!.match(/[\w.-]+/g)!.join(" "),
  );
}

/** Returns the files whose result is missing, or no longer describes the file or the client versions. */
export function staleFiles(results: Results): string[] {
  const declaring = declaringFiles();
  return [...new Set([...declaring, ...results.keys()])].filter((file) => {
    const result = results.get(file);
    return result === undefined || !declaring.includes(file) || !isCurrent(file, result);
  });
}

function isCurrent(file: string, { declarations, claims }: FileResult): boolean {
  const source = readFileSync(file, "utf8");
  return (
    declarations.join() === declarationsOf(file).join() &&
    claims.every(({ test, client, version }) => {
      const definition: Client = CLIENTS[client];
      // The version of a system package varies between machines.
      const isSameVersion = "command" in definition.version || versionOf(definition) === version;
      return isSameVersion && source.includes(client) && source.includes(test);
    })
  );
}
