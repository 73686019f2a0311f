// The servers that a case can name in `needs`. Each listens on a free port, and resolves with the variables for its clients.
import { once } from "node:events";
import {
  appendFileSync,
  chmodSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { createServer, request, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../../support/ports.ts";
import { outputOf, RunningProgram } from "../../support/programs.ts";
import { retryUntilSuccess } from "../../support/until.ts";

/** Registers what to do at the end of a run, as `onTestFinished` does. */
export type OnEnd = (cleanup: () => void | Promise<void>) => void;

export const SERVERS = {
  postgres: (_folder: string, onEnd: OnEnd) => startPostgres(onEnd),
  redis: startRedis,
  "http-service": startHttpService,
  "http-recorder": startHttpRecorder,
  "search-service": startSearchService,
};

export const ACCEPTED_LOG = "accepted.log";
const SERVICE_LOG = "service.log";
const POSTGRES_VERSIONS = "/usr/lib/postgresql";
/** PostgreSQL does not run as root. */
const POSTGRES_USER =
  process.getuid?.() === 0 ? ["--reuid=postgres", "--regid=postgres", "--clear-groups"] : [];
/**
 * The recorder responds with 504 after this time, long before the feed stops waiting. Otherwise it could not know
 * whether a late response has reached the feed.
 */
const RECORDER_TIMEOUT_MS = 5_000;

export async function startPostgres(onEnd: OnEnd) {
  const programs = join(
    POSTGRES_VERSIONS,
    readdirSync(POSTGRES_VERSIONS).toSorted().at(-1)!,
    "bin",
  );
  const folder = mkdtempSync(join(tmpdir(), "holdfast-postgres-"));
  chmodSync(folder, 0o777);
  const data = join(folder, "data");
  const initdb = [join(programs, "initdb"), "--no-sync", "--auth=trust", "--username=shop", data];
  await outputOf("setpriv", [...POSTGRES_USER, ...initdb]);
  const port = String((await freePorts(1))[0]);
  const listen = ["-k", folder, "-h", "127.0.0.1", "-p", port];
  const postgres = [join(programs, "postgres"), "-D", data, ...listen, "--wal_level=logical"];
  const server = new RunningProgram(folder, "setpriv", [...POSTGRES_USER, ...postgres]);
  onEnd(async () => {
    await server.stop();
    rmSync(folder, { recursive: true });
  });

  const env = {
    PGHOST: folder,
    PGPORT: port,
    PGUSER: "shop",
    PGDATABASE: "postgres",
    DATABASE_URL: `postgresql://shop@127.0.0.1:${port}/postgres`,
    JDBC_URL: `jdbc:postgresql://127.0.0.1:${port}/postgres?user=shop`,
  };
  await retryUntilSuccess(() => outputOf("psql", [env.DATABASE_URL, "-c", "select 1"]));
  return env;
}

export async function startRedis(folder: string, onEnd: OnEnd) {
  const port = String((await freePorts(1))[0]);
  const options = ["--bind", "127.0.0.1", "--port", port, "--dir", folder, "--save", ""];
  const server = new RunningProgram(folder, "redis-server", options);
  onEnd(() => server.stop());
  await retryUntilSuccess(() => outputOf("redis-cli", ["-p", port, "ping"]));
  return { REDIS_URL: `redis://127.0.0.1:${port}` };
}

/** A service that appends each body to service.log, once for each `Idempotency-Key`. */
async function startHttpService(folder: string, onEnd: OnEnd) {
  const log = createLog(folder, SERVICE_LOG);
  const keys = new Set<string>();
  const port = await serve(onEnd, (incoming, outgoing) => {
    let body = "";
    incoming.on("data", (chunk) => (body += String(chunk)));
    incoming.on("end", () => {
      const key = incoming.headersDistinct["idempotency-key"]?.[0];
      if (key === undefined || !keys.has(key)) appendFileSync(log, `${body}\n`);
      if (key !== undefined) keys.add(key);
      outgoing.writeHead(204).end();
    });
  });
  return { SERVICE_URL: `http://127.0.0.1:${port}/orders` };
}

/** An idle search server, whose bulk API accepts every item. GET lists the ids, and so does service.log. */
async function startSearchService(folder: string, onEnd: OnEnd) {
  const log = createLog(folder, SERVICE_LOG);
  const stored = new Set<string>();
  const port = await serve(onEnd, (incoming, outgoing) => {
    let body = "";
    incoming.on("data", (chunk) => (body += String(chunk)));
    incoming.on("end", () => {
      const items = (body.match(/(?<="_id":")\d+/g) ?? []).map((id) => {
        if (!stored.has(id)) appendFileSync(log, `${id}\n`);
        stored.add(id);
        return { index: { _id: id, status: 201 } };
      });
      const isQuery = incoming.method === "GET";
      outgoing.end(isQuery ? [...stored].join("\n") : JSON.stringify({ errors: false, items }));
    });
  });
  return { SEARCH_URL: `http://127.0.0.1:${port}` };
}

/**
 * A proxy on FEED_PORT, in front of an application that listens on HTTP_PORT. It appends the body of each request
 * whose client got a 2xx response to accepted.log.
 */
async function startHttpRecorder(folder: string, onEnd: OnEnd) {
  const log = createLog(folder, ACCEPTED_LOG);
  const [port] = await freePorts(1);
  const feedPort = await serve(onEnd, (incoming, outgoing) => {
    const { method, url: path, headers } = incoming;
    const forwarded = request({ host: "127.0.0.1", port, method, path, headers, agent: false });
    let body = "";
    incoming.on("data", (chunk) => (body += String(chunk))).pipe(forwarded);
    const timer = setTimeout(() => outgoing.writeHead(504).end(), RECORDER_TIMEOUT_MS);
    outgoing.on("close", () => clearTimeout(timer));
    forwarded.on("error", () => outgoing.destroy());
    forwarded.on("response", (response) => {
      response.resume();
      clearTimeout(timer);
      if (outgoing.headersSent || outgoing.destroyed) return;
      const status = response.statusCode!;
      if (status >= 200 && status < 300) appendFileSync(log, `${body}\n`);
      outgoing.writeHead(status).end();
    });
  });
  return { HTTP_PORT: String(port), FEED_PORT: String(feedPort) };
}

async function serve(onEnd: OnEnd, listener: RequestListener): Promise<number> {
  const server = createServer(listener);
  await once(server.listen(0, "127.0.0.1"), "listening");
  onEnd(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

function createLog(folder: string, name: string): string {
  const file = join(folder, name);
  writeFileSync(file, "");
  return file;
}
