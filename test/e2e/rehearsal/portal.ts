import { randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { fastify, type FastifyInstance } from "fastify";
import { outputOf } from "../../support/programs.ts";

const API = "/api/v1/publisher";

type Query<Name extends string> = { Querystring: Record<Name, string> };

/**
 * Returns a server that unpacks uploaded bundles into a Maven directory. The Central Portal cannot be run locally, so this
 * takes the three calls of its Publisher API that the release makes. It does not validate a bundle.
 */
export function createPortal(directory: string, credentials: string): FastifyInstance {
  const deployments = new Set<string>();
  const server = fastify();
  server.addContentTypeParser("multipart/form-data", (_request, _body, done) => done(null));
  server.addHook("onRequest", async ({ headers }, reply) => {
    if (headers.authorization !== `Bearer ${btoa(credentials)}`) await reply.code(401).send();
  });
  server.get<Query<"namespace" | "name" | "version">>(`${API}/published`, ({ query }) => ({
    published: existsSync(
      join(directory, ...query.namespace.split("."), query.name, query.version),
    ),
  }));
  server.post(`${API}/upload`, async ({ raw }, reply) => {
    const headers = { "content-type": raw.headers["content-type"]! };
    // oxlint-disable-next-line typescript/no-deprecated -- It is discouraged for untrusted uploads, which it holds in memory.
    const form = await new Response(await buffer(raw), { headers }).formData();
    await writeFile(`${directory}.zip`, (form.get("bundle") as File).stream());
    await outputOf("unzip", [`${directory}.zip`, "-d", directory]);
    const id = randomUUID();
    deployments.add(id);
    return reply.code(201).send(id);
  });
  server.post<Query<"id">>(`${API}/status`, ({ query }) => ({
    deploymentState: deployments.has(query.id) ? "PUBLISHED" : "FAILED",
  }));
  return server;
}
