// Usage: pg_virtualenv [-o fsync=on] node --import tsx test/bench/dependency-relay.ts [SECONDS]
//
// Measures the relay of a dependency, without faults, against direct connections to the PostgreSQL server in PGHOST and
// PGPORT: the latency that it adds to a query, and pgbench's throughput with 8 clients. It replaces pgbench's tables.
// Each figure is the median of three rounds of SECONDS (default 10). Prints one JSON object.
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { DependencyRelays } from "../../src/harness/wire/dependency/relays.ts";

const ROUNDS = 3;
const seconds = process.argv[2] ?? "10";
const direct = {
  host: process.env["PGHOST"] ?? "localhost",
  port: Number(process.env["PGPORT"] ?? 5432),
};

// As in a run, all bytes are searched for ids. pgbench sends none, so few of its calls become events.
const relays = new DependencyRelays({
  timeline: { append: () => null },
  inputsIn: (bytes) =>
    bytes
      .toString()
      .match(/\d{13,}/g)
      ?.map(Number) ?? [],
});
const relayed = { host: "127.0.0.1", port: await relays.listen({ name: "db", upstream: direct }) };
try {
  await pgbench(direct, "--initialize --scale 8");
  const query = await compare("--select-only --protocol extended --client 1");
  const result = {
    added_ms_per_query: 1000 / query.relayed - 1000 / query.direct,
    tpcb_tps: await compare("--client 8"),
    select_only_tps: await compare("--select-only --client 8"),
  };
  process.stdout.write(`${JSON.stringify(result)}\n`);
} finally {
  await relays.close();
}

async function compare(flags: string) {
  const rates: Record<"direct" | "relayed", number[]> = { direct: [], relayed: [] };
  const measure = async (address: typeof direct) => {
    const output = await pgbench(address, `${flags} --time ${seconds}`);
    const rate = /tps = ([\d.]+)/.exec(output)?.[1];
    if (rate === undefined) throw new Error(`pgbench has completed no transaction:\n${output}`);
    return Number(rate);
  };
  for (let round = 0; round < ROUNDS; round += 1) {
    rates.direct.push(await measure(direct));
    rates.relayed.push(await measure(relayed));
  }
  const medians = { direct: medianOf(rates.direct), relayed: medianOf(rates.relayed) };
  return { ...medians, ratio: medians.relayed / medians.direct };
}

async function pgbench({ host, port }: typeof direct, flags: string): Promise<string> {
  // The relay declines TLS, so a direct connection must not pay for it either.
  const env = { ...process.env, PGHOST: host, PGPORT: String(port), PGSSLMODE: "disable" };
  return (await promisify(execFile)("pgbench", flags.split(" "), { env })).stdout;
}

function medianOf(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? Number.NaN;
}
