// Finds the tables of PostgreSQL that the input of `holdfast init` has reached. It uses psql, as the resulting sinks do.
import { QUERY_TIMEOUT_MS } from "../../application/delivery/sinks/sink.ts";
import type { DependencySpec } from "../../application/dependencies/spec.ts";
import { SHELL } from "../../application/execution/process-tree.ts";
import { runShell } from "../../application/execution/shell.ts";
import type { ApplicationSpec, Environment, Routes } from "../../application/processes/spec.ts";
import { shellQuoted } from "../../../audit/report/text/command.ts";
import { FAILURE } from "./output-search.ts";

/** The variables of psql's login, and the usual ends of the names that an application has for them. */
const LOGIN = {
  PGUSER: ["USER", "USERNAME"],
  PGPASSWORD: ["PASSWORD", "PASS", "PWD"],
  PGDATABASE: ["DATABASE", "DB", "DBNAME", "DB_NAME", "NAME"],
};
/** The login, address and database of a URL. Its parameters may be those of a driver, which psql rejects. */
const AFTER_SCHEME = /(?<=:\/\/)[^\s"'?;]+/g;

interface SearchContext {
  readonly application: ApplicationSpec;
  readonly routes: Routes;
  readonly signal: AbortSignal;
}

/** Resolves with a sink for each table that has a fed id. Pass an early one, which an outbox or a queue no longer has. */
export async function searchTables(
  spec: DependencySpec,
  id: string,
  { application, routes, signal }: SearchContext,
): Promise<{ sinks: string[]; error?: string }> {
  const psql = psqlOf(
    spec,
    { ...process.env, ...application.env },
    application.processes.flatMap(({ command }) => command),
  );
  const commandOf = (sql: string): string => `${psql} -wAtc ${shellQuoted(sql)}`;
  // A {uuid} ends with the id in hexadecimal. `query_to_xml` is the only way to run a query for each table in plain SQL.
  const sql = `select oid::regclass from pg_class where case
    when relkind in ('r', 'p') and relpersistence <> 't' and not relispartition
      and has_schema_privilege(relnamespace, 'usage') and has_table_privilege(oid, 'select')
      and relnamespace::regnamespace::text !~ '^(_|pg_|information_schema)'
    then query_to_xml(format('select 1 as found from %s t where (t.*)::text ~ %L limit 1',
      oid::regclass, '${id}|${Number(id).toString(16)}'), false, true, '')::text <> '' end order by relname`;
  const { command, env } = routes.direct({
    command: [...SHELL, commandOf(sql)],
    env: application.env,
  });
  const options = { env, timeoutMs: QUERY_TIMEOUT_MS, signal };
  const { stdout, failure } = await runShell(String(command.at(-1)), options);
  if (failure !== null) return { sinks: [], error: `The command ${psql} ${failure}.` };
  const tables = stdout.split("\n").filter((table) => table !== "" && !FAILURE.test(table));
  return { sinks: tables.map((table) => `exec:${commandOf(`select * from ${table}`)}`) };
}

/**
 * Returns a psql command with the application's login, from its variables or the `words` of its commands.
 * It names the variables, so that no secret is saved.
 */
export function psqlOf(spec: DependencySpec, env: Environment, words: readonly string[]): string {
  const { name } = spec;
  if (spec.kind === "compose")
    return `docker compose exec -T ${name} sh -c 'psql -U "\${POSTGRES_USER:-postgres}" -d "$POSTGRES_DB" "$@"' psql`;
  if (spec.kind !== "placeholder") return loginBeside(name, env) + psqlAt(name, env[name]);
  if (spec.text.includes("://")) return `url='{${name}}'; ${psqlAt("url", spec.text)}`;
  const location = words
    .join(" ")
    .match(AFTER_SCHEME)
    ?.find((each) => each.includes(`{${name}}`));
  if (location !== undefined) return `psql "postgres://${location}"`;
  const variable = Object.keys(env).find((each) => env[each] === `{${name}.port}`);
  return `${loginBeside(variable ?? "PGPORT", env)}psql -h {${name}.host} -p {${name}.port}`;
}

/** Returns a command for the URL in a variable. psql knows neither jdbc:postgresql:// nor postgresql+asyncpg://. */
function psqlAt(variable: string, url = ""): string {
  return /^postgres(ql)?:/.test(url)
    ? `psql "$${variable}"`
    : `psql "postgres://\${${variable}#*//}"`;
}

/** Returns assignments from the variables that begin like this one: DB_USER and DB_NAME belong to DB_PORT. */
function loginBeside(variable: string, env: Environment): string {
  const prefix = variable.replace(/(PORT|(JDBC_)?UR[LI])$/, "");
  const assignments = Object.entries(LOGIN).flatMap(([own, ends]) => {
    const name = ends.map((end) => prefix + end).find((each) => each in env);
    return name === undefined || name === own ? [] : `${own}="$${name}" `;
  });
  return assignments.join("");
}
