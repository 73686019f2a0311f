import type { FastifyInstance } from "fastify";
import { ClusterError } from "../../../client/errors.ts";
import { pathOf } from "../api/names.ts";
import { invoke, OPERATION_NAMES, OPERATIONS, type Operations } from "../api/operations.ts";
import { OPENAPI_PATH, READY_PATH } from "./routes.ts";
import {
  type HttpServer,
  inputOf,
  type ProtectedOptions,
  PUBLIC_ROUTE,
  startProtectedServer,
} from "./http.ts";
import { openApiDocument } from "./openapi.ts";

/** The max size of a request that describes a traffic, which has up to 200 bytes for each send. */
const MAX_TRAFFIC_BYTES = 32 * 1024 * 1024;

/** Serves `operations` over HTTP (docs/reference/control-api.md). Rejects with START_FAILED if the address cannot be bound. */
export function startControlServer(
  operations: Operations,
  options: ProtectedOptions,
  addOtherRoutes?: (app: FastifyInstance) => void,
): Promise<HttpServer> {
  return startProtectedServer("control API", options, (app) => {
    addRoutes(app, operations);
    addOtherRoutes?.(app);
  });
}

function addRoutes(app: FastifyInstance, operations: Operations): void {
  for (const name of OPERATION_NAMES) {
    const { allowsGet = false } = OPERATIONS[name];
    app.route({
      method: allowsGet ? ["GET", "POST"] : "POST",
      url: pathOf(name),
      ...(["auditTraffic", "recordTraffic"].includes(name) && { bodyLimit: MAX_TRAFFIC_BYTES }),
      handler: (request) => invoke(operations, name, inputOf(request)),
    });
  }

  // The supervisor listens only once the cluster has started. Readiness ignores the nodes' state,
  // because a container platform must not react to an injected fault.
  app.get(READY_PATH, PUBLIC_ROUTE, () => ({ ready: true }));

  let document: object | undefined;
  app.get(OPENAPI_PATH, PUBLIC_ROUTE, () => (document ??= openApiDocument()));

  app.setNotFoundHandler(({ method, url }) => {
    const paths = OPERATION_NAMES.map(pathOf);
    const [path = url] = url.split("?");
    const remedy = paths.includes(path)
      ? `Use POST ${path}.`
      : `The operations are POST ${paths.join(", ")}. GET ${OPENAPI_PATH} describes them.`;
    throw new ClusterError(
      "NOT_FOUND",
      `The control API has no route ${method} ${path}. ${remedy}`,
    );
  });
}
