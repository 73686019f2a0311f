// The part of Confluent's Schema Registry API that serializers and deserializers call (docs/testing/schemas.md).
import { isIP, type Socket } from "node:net";
import type { FastifyInstance, FastifyReply, FastifyRequest } from "fastify";
import * as z from "zod";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { parse } from "../../../client/validate.ts";
import type { ControlOptions } from "../../control/api/types.ts";
import { checkHostIsLoopback, isLoopback, isSameSecret } from "../../control/server/access.ts";
import { type HttpServer, startHttpServer } from "../../control/server/http.ts";
import { checkNesting, punctuationOf } from "../../control/server/json-limits.ts";
import { ERROR_STATUSES } from "../../control/server/routes.ts";
import { RegistryError } from "./errors.ts";
import { SCHEMA_TYPES } from "./formats.ts";
import { definitionSchema, type Schema, SchemaStore, type Version } from "./store.ts";

export const MAX_REQUEST_BYTES = 2 * 1024 ** 2;
/** Validation takes far more memory for an invalid value than its text has. A schema is one value. */
const MAX_REQUEST_VALUES = 10_000;

const LIMITS =
  "Holdfast's schema registry serves only what serializers and deserializers call. It does not check compatibility, and has no deletion, modes or contexts.";

const configSchema = z.object({
  compatibility: z
    .string()
    .toUpperCase()
    .regex(/^(?:NONE|(?:BACKWARD|FORWARD|FULL)(?:_TRANSITIVE)?)$/),
});

type Request = FastifyRequest<{
  Params: Readonly<Record<"subject" | "version" | "id", string>>;
  Querystring: Readonly<Record<string, string | string[] | undefined>>;
}>;
type Handler = (request: Request, reply: FastifyReply) => unknown;

/**
 * Starts a registry that saves its schemas in the file `path`, if there is one. The `token` is the control API's.
 * Rejects with START_FAILED.
 */
export async function startSchemaRegistry(
  options: ControlOptions,
  path: string | null,
): Promise<HttpServer> {
  const store = await SchemaStore.open(path);
  return startHttpServer("schema registry", options, (app) => addRoutes(app, store), {
    maxBodyBytes: MAX_REQUEST_BYTES,
    checkClient: (request) => checkClient(request, options.token),
    sendError,
  });
}

function addRoutes(app: FastifyInstance, store: SchemaStore): void {
  const routes = { ...schemaRoutesOf(store), ...subjectRoutesOf(store), ...configRoutesOf(store) };
  for (const [route, handler] of Object.entries(routes)) {
    const [method = "", url = ""] = route.split(" ");
    app.route({ method, url, handler });
  }
  app.setNotFoundHandler(({ method, url }) => {
    // Clients probe for newer features, such as associations, and take a 404 for their absence. For a check or a
    // change, they might take it for success.
    const code = method === "GET" ? "unknownRoute" : "notImplemented";
    throw new RegistryError(code, `${method} ${url.split("?")[0]} is not supported. ${LIMITS}`);
  });
}

function schemaRoutesOf(store: SchemaStore): Record<string, Handler> {
  const fetchSchema: Handler = (request) => schemaBodyOf(store.schema(request.params.id), request);
  const usesOf = ({ params }: Request) => {
    const schema = store.schema(params.id);
    return store.versions.filter((each) => each.schema === schema);
  };
  return {
    "GET /": () => ({}),
    "GET /schemas": (request) =>
      store.versions
        .filter(({ subject }) => hasPrefix(subject, request))
        .map((each) => versionBodyOf(each, request)),
    "GET /schemas/types": () => SCHEMA_TYPES,
    "GET /schemas/guids/:id": fetchSchema,
    "GET /schemas/ids/:id": fetchSchema,
    "GET /schemas/ids/:id/schema": (request) => textOf(store.schema(request.params.id), request),
    "GET /schemas/ids/:id/subjects": (request) => usesOf(request).map(({ subject }) => subject),
    "GET /schemas/ids/:id/versions": (request) =>
      usesOf(request).map(({ subject, version }) => ({ subject, version })),
  };
}

function subjectRoutesOf(store: SchemaStore): Record<string, Handler> {
  const versionOf = ({ params }: Request) => store.version(params.subject, params.version);
  const definitionOf = (request: Request) => {
    const definition = bodyOf(request, definitionSchema, "invalidSchema");
    // The store does not check this, because it must load every schema that it has saved.
    if (definition.schemaType !== "PROTOBUF") checkNesting("The schema", definition.schema);
    return definition;
  };
  return {
    "GET /subjects": (request) => store.subjects.filter((each) => hasPrefix(each, request)),
    "POST /subjects/:subject": async (request) =>
      versionBodyOf(await store.lookUp(request.params.subject, definitionOf(request)), request),
    "POST /subjects/:subject/versions": async (request) =>
      versionBodyOf(await store.register(request.params.subject, definitionOf(request)), request),
    "GET /subjects/:subject/versions": ({ params }) =>
      store.versionsOf(params.subject).map(({ version }) => version),
    "GET /subjects/:subject/versions/:version": (request) =>
      versionBodyOf(versionOf(request), request),
    "GET /subjects/:subject/versions/:version/schema": (request) =>
      textOf(versionOf(request).schema, request),
    "GET /subjects/:subject/versions/:version/referencedby": (request) => {
      const { schema } = versionOf(request);
      const referring = store.versions.filter((each) => each.schema.referenced.includes(schema));
      return [...new Set(referring.map((each) => each.schema.id))];
    },
    "GET /subjects/:subject/metadata": (request) => {
      const { key = [], value = [] } = request.query;
      const found = store.versionsOf(request.params.subject).findLast(({ schema }) => {
        const properties = schema.attributes.metadata?.properties;
        return [key].flat().every((each, index) => properties?.[each] === [value].flat()[index]);
      });
      if (found !== undefined) return versionBodyOf(found, request);
      throw new RegistryError("schemaNotFound", "No version has this metadata");
    },
  };
}

function configRoutesOf(store: SchemaStore): Record<string, Handler> {
  const subjectOf = ({ subject = "" }: Partial<Request["params"]>): string => subject;
  return {
    "GET /config/:subject?": ({ params, query }) => {
      const subject = subjectOf(params);
      const inherits = subject === "" || query["defaultToGlobal"] === "true";
      const level = store.compatibilityOf(subject);
      if (level !== undefined || inherits)
        return { compatibilityLevel: level ?? store.compatibilityOf("") ?? "NONE" };
      throw new RegistryError("configNotFound", `Subject '${subject}' has no config of its own`);
    },
    "PUT /config/:subject?": (request, reply) => {
      const config = bodyOf(request, configSchema, "invalidCompatibility");
      store.setCompatibility(subjectOf(request.params), config.compatibility);
      void reply.header("warning", `299 - "${LIMITS}"`);
      return config;
    },
  };
}

function hasPrefix(subject: string, { query: { subjectPrefix = "" } }: Request): boolean {
  // The prefix :*: stands for all contexts.
  return subject.startsWith(String(subjectPrefix).replace(/^:\*:/, ""));
}

function textOf({ text, serialized }: Schema, { query }: Request): string {
  return query["format"] === "serialized" ? serialized : text;
}

function schemaBodyOf(schema: Schema, request: Request): object {
  return { guid: schema.guid, ...schema.attributes, schema: textOf(schema, request) };
}

function versionBodyOf({ subject, version, schema }: Version, request: Request): object {
  return { subject, version, id: schema.id, ...schemaBodyOf(schema, request) };
}

function bodyOf<Body>(
  { body }: Request,
  schema: z.ZodType<Body>,
  code: "invalidSchema" | "invalidCompatibility",
): Body {
  const text = String(body);
  checkNesting("The request body", text);
  try {
    if (punctuationOf(text).split(",").length > MAX_REQUEST_VALUES)
      throw new Error(`it exceeds the limit of ${MAX_REQUEST_VALUES} JSON values`);
    return parse("The request body is invalid", schema, JSON.parse(text));
  } catch (error) {
    const prefix = error instanceof ClusterError ? "" : "The request body is invalid: ";
    throw new RegistryError(code, prefix + messageOf(error));
  }
}

/** A client on this machine needs no token. Others send it as a bearer token or as a password, as serializers can. */
export function checkClient(
  {
    headers,
    socket,
  }: Pick<FastifyRequest, "headers"> & { readonly socket: Pick<Socket, "remoteAddress"> },
  token: string | undefined,
): void {
  if (token !== undefined && isSameSecret(secretIn(headers.authorization), token)) return;
  if (!isLoopback(socket.remoteAddress ?? "")) {
    throw new RegistryError(
      "unauthorized",
      "The schema registry requires the control API's token (HOLDFAST_CONTROL_TOKEN) from other machines. Send it as the password of any user, or as a bearer token.",
    );
  }
  // Containers reach the relay of a run by these names. DNS rebinding needs a domain that the attacker can own.
  const name = headers.host?.replace(/:\d+$/, "") ?? "";
  if (isIP(name) === 0 && name !== "host.docker.internal")
    checkHostIsLoopback("schema registry", headers.host);
}

function secretIn(authorization = ""): string {
  const [scheme = "", credential = ""] = authorization.split(/ +/);
  if (!/^basic$/i.test(scheme)) return credential;
  return Buffer.from(credential, "base64").toString().replace(/^.*?:/s, "");
}

function sendError(error: unknown, _request: FastifyRequest, reply: FastifyReply): void {
  // Fastify's errors, such as that for an oversized body, have a status too.
  const { statusCode = 500, errorCode }: Partial<RegistryError> = new Object(error);
  const status = error instanceof ClusterError ? ERROR_STATUSES[error.code] : statusCode;
  void reply.code(status).send({ error_code: errorCode ?? status, message: messageOf(error) });
}
