import * as z from "zod";
import { pathOf } from "../api/names.ts";
import { OPERATION_NAMES, type OperationName, OPERATIONS } from "../api/operations.ts";
import { ERROR_STATUSES, READY_PATH } from "./routes.ts";

/** The version of the API, as in the `/v1` of its paths. */
const API_VERSION = "1";

const ERROR_RESPONSE = { $ref: "#/components/responses/Error" };

/** Builds the OpenAPI 3.1 document from the schemas that validate the requests. */
export function openApiDocument(): object {
  const paths = Object.fromEntries(OPERATION_NAMES.map((name) => [pathOf(name), pathItemOf(name)]));
  paths[READY_PATH] = readinessPathItem();
  return {
    openapi: "3.1.0",
    info: {
      title: "Holdfast control API",
      version: API_VERSION,
      description: "Inspects a Holdfast test cluster and injects faults into it.",
      license: { name: "Apache-2.0", identifier: "Apache-2.0" },
    },
    // A document that was fetched below the control URL leads to operations below it, with the token.
    servers: [{ url: "." }],
    // The empty requirement is that of a request with the token in its path.
    security: [{}, { token: [] }],
    paths,
    components: {
      securitySchemes: {
        token: {
          type: "http",
          scheme: "bearer",
          description:
            "The cluster's token. It is required unless the path begins with it, as the control URL's does.",
        },
      },
      responses: { Error: errorResponse() },
    },
  };
}

function pathItemOf(name: OperationName): object {
  const { summary, input, output, allowsGet = false } = OPERATIONS[name];
  const responses = {
    200: { description: "The operation's result", content: jsonContentOf(output) },
    "4XX": ERROR_RESPONSE,
    "5XX": ERROR_RESPONSE,
  };
  const requestBody = { required: !input.safeParse({}).success, content: jsonContentOf(input) };
  const post = { operationId: name, summary, requestBody, responses };
  if (!allowsGet) return { post };
  return { get: { operationId: `${name}ByGet`, summary, responses }, post };
}

function readinessPathItem(): object {
  const content = jsonContentOf(z.object({ ready: z.literal(true) }));
  return {
    get: {
      operationId: "ready",
      summary: "Check whether the cluster has started; later faults do not change the result",
      security: [],
      responses: {
        200: { description: "The cluster has started", content },
        "4XX": ERROR_RESPONSE,
      },
    },
  };
}

function errorResponse(): object {
  const statuses = Object.entries(ERROR_STATUSES).map(([code, status]) => `${code} (${status})`);
  return {
    description: `An error. The codes and their HTTP statuses are ${statuses.join(", ")}.`,
    content: jsonContentOf(
      z.object({ code: z.enum(Object.keys(ERROR_STATUSES)), message: z.string() }),
    ),
  };
}

function jsonContentOf(type: z.ZodType): object {
  // In "input" mode, response objects allow further properties, so that the API can add some.
  const { $schema: _dialect, ...schema } = z.toJSONSchema(type, { io: "input" });
  return { "application/json": { schema } };
}
