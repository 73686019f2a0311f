import { chmodSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { outputOf, RunningProgram } from "../../support/programs.ts";
import { retryUntilSuccess } from "../../support/until.ts";

const VERSIONS = "/usr/lib/postgresql";
/** PostgreSQL does not run as root. */
const USER =
  process.getuid?.() === 0 ? ["--reuid=postgres", "--regid=postgres", "--clear-groups"] : [];

export interface Postgres {
  /** The variables with which a client connects. */
  readonly env: Readonly<Record<string, string>>;
  /** Returns the rows of a query's result. */
  readonly query: (sql: string) => Promise<string[]>;
}

/** Starts Debian's PostgreSQL on a Unix socket, until the end of the test. */
export async function startPostgres(): Promise<Postgres> {
  const programs = join(VERSIONS, readdirSync(VERSIONS).toSorted().at(-1)!, "bin");
  const folder = mkdtempSync(join(tmpdir(), "holdfast-postgres-"));
  chmodSync(folder, 0o777);
  const data = join(folder, "data");
  const initdb = [join(programs, "initdb"), "--no-sync", "--auth=trust", "--username=shop", data];
  await outputOf("setpriv", [...USER, ...initdb]);
  const postgres = [join(programs, "postgres"), "-D", data, "-k", folder, "-h", "", "-p", "5432"];
  const server = new RunningProgram(folder, "setpriv", [...USER, ...postgres]);
  onTestFinished(async () => {
    await server.stop();
    rmSync(folder, { recursive: true });
  });

  const env = { PGHOST: folder, PGPORT: "5432", PGUSER: "shop", PGDATABASE: "postgres" };
  const query = async (sql: string) => {
    const connection = `host=${folder} port=5432 user=shop dbname=postgres`;
    const rows = await outputOf("psql", [connection, "-Atc", sql]);
    return rows.split("\n").filter((row) => row !== "");
  };
  await retryUntilSuccess(() => query("select 1"));
  return { env, query };
}
