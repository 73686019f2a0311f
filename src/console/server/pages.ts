// Serves the prebuilt pages.
import type { FastifyInstance, FastifyReply } from "fastify";
import { readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { dirname, extname, join } from "node:path";
import { ClusterError } from "../../client/errors.ts";
import { PUBLIC_ROUTE } from "../../kit/control/server/http.ts";

const CONTENT_TYPES: Readonly<Record<string, string>> = {
  ".html": "text/html; charset=utf-8",
  ".js": "text/javascript; charset=utf-8",
  ".css": "text/css; charset=utf-8",
  ".svg": "image/svg+xml",
};

/** A file name that cannot leave its directory. */
const ASSET_NAME = /^[\w-][\w.-]{0,200}$/;

/** Returns dist/console, whether this code runs from src or from a bundle. */
export function pagesDirectory(): string {
  const manifest = createRequire(import.meta.url).resolve("holdfast-kafka/package.json");
  return join(dirname(manifest), "dist", "console");
}

/** Adds the routes of the files in `directory`. They are the same for every cluster, so they need no token. */
export function addPageRoutes(app: FastifyInstance, directory: string): void {
  app.get("/", PUBLIC_ROUTE, (_request, reply) =>
    sendFile(reply, join(directory, "index.html"), "no-cache"),
  );
  app.get<{ Params: { name: string } }>("/assets/:name", PUBLIC_ROUTE, ({ params }, reply) => {
    if (!ASSET_NAME.test(params.name)) throw notFound();
    // Vite puts a hash of the content into each name.
    return sendFile(reply, join(directory, "assets", params.name), "max-age=31536000, immutable");
  });
}

async function sendFile(reply: FastifyReply, path: string, cacheControl: string): Promise<Buffer> {
  const content = await readFile(path).catch(() => Promise.reject(notFound()));
  void reply
    .type(CONTENT_TYPES[extname(path)] ?? "application/octet-stream")
    .header("cache-control", cacheControl);
  return content;
}

function notFound(): ClusterError {
  return new ClusterError(
    "NOT_FOUND",
    'The console has no such file. In a clone of the repository, build the pages with "npm run bundle".',
  );
}
