import type { FastifyInstance } from "fastify";
import { ClusterError } from "../../../client/errors.ts";
import { clientConfigOf } from "../api/client-config.ts";
import { pathOf } from "../api/names.ts";
import { invoke, OPERATION_NAMES, OPERATIONS, type Operations } from "../api/operations.ts";
import { OPENAPI_PATH, READY_PATH } from "./routes.ts";
import type { ControlOptions } from "../api/types.ts";
import { checkControlOptions } from "./access.ts";
import { type HttpServer, inputOf, PUBLIC_ROUTE, startHttpServer } from "./http.ts";
import { openApiDocument } from "./openapi.ts";
import { traitsOf } from "../../timeline/target-traits.ts";

/**
 * Serves `operations` over HTTP (docs/testing/control-api.md). Rejects with INVALID_ARGUMENT if the
 * address is not a loopback address and there is no token, and with START_FAILED if it cannot be bound.
 */
export async function startControlServer(
  operations: Operations,
  options: ControlOptions,
  addOtherRoutes?: (app: FastifyInstance) => void,
): Promise<HttpServer> {
  checkControlOptions(options);
  return startHttpServer("control API", options, (app) => {
    addRoutes(app, operations, options.token !== undefined);
    addOtherRoutes?.(app);
  });
}

function addRoutes(app: FastifyInstance, operations: Operations, needsToken: boolean): void {
  const served = needsToken ? operations : withoutRealCredentials(operations);
  for (const name of OPERATION_NAMES) {
    const { allowsGet = false } = OPERATIONS[name];
    app.route({
      method: allowsGet ? ["GET", "POST"] : "POST",
      url: pathOf(name),
      handler: (request) => invoke(served, name, inputOf(request)),
    });
  }

  // The supervisor listens only once the cluster has started. Readiness ignores the nodes' state,
  // because a container platform must not react to an injected fault.
  app.get(READY_PATH, PUBLIC_ROUTE, () => ({ ready: true }));

  let document: object | undefined;
  app.get(OPENAPI_PATH, PUBLIC_ROUTE, () => (document ??= openApiDocument(needsToken)));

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

/** Any user of the machine can call a server without a token, and an external cluster's credentials outlive the run. */
function withoutRealCredentials(operations: Operations): Operations {
  const isShared = async (): Promise<boolean> =>
    traitsOf((await operations.info({})).target).isShared;
  const credentials: Operations["credentials"] = async (input) => {
    const all = await operations.credentials(input);
    return (await isShared()) ? { ca: all.ca, users: [] } : all;
  };
  const clientConfig: Operations["clientConfig"] = async (input) =>
    (await isShared())
      ? clientConfigOf(await operations.info({}), await credentials({}), input)
      : operations.clientConfig(input);
  const own = OPERATION_NAMES.map((name) => [name, operations[name].bind(operations)]);
  // `own` has an entry for each operation.
  return { ...(Object.fromEntries(own) as Operations), credentials, clientConfig };
}
