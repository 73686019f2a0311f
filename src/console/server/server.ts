import type { FastifyInstance } from "fastify";
import { SystemClock } from "../../base/clock.ts";
import { ClusterError } from "../../client/errors.ts";
import { parse } from "../../client/validate.ts";
import {
  type HttpServer,
  inputOf,
  type ProtectedOptions,
  startProtectedServer,
} from "../../kit/control/server/http.ts";
import { startControlServer } from "../../kit/control/server/server.ts";
import { addTokenEndpoint } from "../../kit/control/server/token-endpoint.ts";
import type { Supervisor } from "../../kit/targets/supervisor/supervisor.ts";
import {
  type ConsoleInput,
  type ConsoleOperationName,
  type ConsoleOutput,
  consolePathOf,
  MAX_CONSOLE_BODY_BYTES,
} from "../api/operations.ts";
import { Attachment, type Target } from "./attachment.ts";
import { addPageRoutes, pagesDirectory } from "./pages.ts";
import { recordOperationsOf } from "./record-operations.ts";
import { INPUTS } from "./schemas.ts";
import { topicOperationsOf } from "./topic-operations.ts";
import { viewsOf } from "./views.ts";

/**
 * The headers of every response. Even if record data were ever taken for markup, the policy lets a page run
 * only the console's own scripts, and send nothing to another origin. No other page may frame the buttons.
 */
const SECURITY_HEADERS = {
  "content-security-policy": [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join("; "),
  "cross-origin-opener-policy": "same-origin",
  "cross-origin-resource-policy": "same-origin",
  "referrer-policy": "same-origin",
  "x-content-type-options": "nosniff",
  "cache-control": "no-store",
};

/** `ConsoleOperations` in the mapped form that lets TypeScript relate a name to its input and output. */
type OperationTable = {
  readonly [Name in ConsoleOperationName]: (
    input: ConsoleInput<Name>,
  ) => Promise<ConsoleOutput<Name>>;
};

/** Serves the console for any cluster. It starts even if the cluster is unreachable. */
export async function startConsoleServer(
  target: Target,
  options: ProtectedOptions,
  directory = pagesDirectory(),
): Promise<HttpServer> {
  const cluster = new Attachment(new SystemClock(), target);
  const server = await startProtectedServer("console", options, (app) => {
    addRoutes(app, cluster, directory);
    app.setNotFoundHandler(({ method, url }) => {
      throw new ClusterError("NOT_FOUND", `The console has no route ${method} ${url}.`);
    });
  });
  return closingWith(cluster, server);
}

/** Serves a test cluster's control API, console and token endpoint on one port. */
export async function startClusterServer(
  supervisor: Supervisor,
  options: ProtectedOptions,
): Promise<HttpServer> {
  const { security } = supervisor;
  const bootstrapServers = supervisor.nodes.flatMap((node) => (node.isBroker ? node.address : []));
  const cluster = new Attachment(new SystemClock(), {
    bootstrapServers,
    security: security?.supervisorConnection ?? {},
    supervisor,
  });
  const server = await startControlServer(supervisor.operations, options, (app) => {
    addRoutes(app, cluster, pagesDirectory());
    if (security?.info.mechanism === "oauthbearer") addTokenEndpoint(app, security);
  });
  return closingWith(cluster, server);
}

function addRoutes(app: FastifyInstance, cluster: Attachment, directory: string): void {
  app.addHook("onRequest", (_request, reply, done) => {
    void reply.headers(SECURITY_HEADERS);
    done();
  });
  addPageRoutes(app, directory);
  const operations: OperationTable = {
    ...viewsOf(cluster),
    ...topicOperationsOf(cluster),
    ...recordOperationsOf(cluster),
  };
  const names = Object.keys(INPUTS).filter((name): name is ConsoleOperationName => name in INPUTS);
  for (const name of names) {
    app.post(consolePathOf(name), { bodyLimit: MAX_CONSOLE_BODY_BYTES }, (request) =>
      invoke(operations, name, inputOf(request)),
    );
  }
}

function invoke<Name extends ConsoleOperationName>(
  operations: OperationTable,
  name: Name,
  value: unknown,
): Promise<ConsoleOutput<Name>> {
  return operations[name](parse(name, INPUTS[name], value));
}

function closingWith(cluster: Attachment, server: HttpServer): HttpServer {
  return {
    url: server.url,
    close: () => {
      cluster.close();
      return server.close();
    },
  };
}
