import type { Schema } from "../../../../timeline/run-events.ts";
import { HttpError, httpRequest } from "./http-request.ts";
import { reasonOf } from "./text.ts";

const TIMEOUT_MS = 10_000;
/** A schema counts each time that it is referred to, so this bounds a cycle too. */
const MAX_REFERENCES = 1_000;
const SCHEMA_TYPES = { avro: "AVRO", protobuf: "PROTOBUF", "json-schema": "JSON" } as const;
const FORMATS = { AVRO: "avro", PROTOBUF: "protobuf", JSON: "json-schema" } as const;

/** A schema as the registry's API has it. */
interface Registered {
  readonly id: number;
  readonly version: number;
  readonly schema: string;
  readonly schemaType?: keyof typeof FORMATS;
  readonly references?: readonly { name: string; subject: string; version: number }[];
}

/** A client for the part of Confluent's Schema Registry API that feeds and sinks need. */
export class RegistryClient {
  readonly #url: string;

  /** The URL may have a path, and a user and password for basic authentication. */
  constructor(url: string) {
    this.#url = url.replace(/\/+$/, "");
  }

  /** Registers a schema unless the subject has it. Each reference gets a subject of its own name, as from a serializer. */
  async register(subject: string, schema: Schema): Promise<Pick<Registered, "id" | "version">> {
    const references = [];
    for (const { name, schema: referenced } of schema.references) {
      const { version } = await this.register(name, referenced);
      references.push({ name, subject: name, version });
    }
    const body = { schemaType: SCHEMA_TYPES[schema.format], schema: schema.text, references };
    const known = await this.#request(pathOf(subject), body).catch(nullIfNotFound);
    if (known !== null) return known;
    await this.#request(`${pathOf(subject)}/versions`, body);
    return this.#request(pathOf(subject), body);
  }

  /** Resolves with null if no schema has the id. */
  async schemaOf(id: number): Promise<Schema | null> {
    const found = await this.#request(`/schemas/ids/${id}`).catch(nullIfNotFound);
    let count = 0;
    const resolve = async (registered: Registered): Promise<Schema> => {
      const { schema: text, schemaType = "AVRO", references = [] } = registered;
      count += references.length;
      if (count > MAX_REFERENCES)
        throw new Error(`schema ${id} has a cycle of references, or more than ${MAX_REFERENCES}`);
      const resolved = references.map(async ({ name, subject, version }) => ({
        name,
        schema: await resolve(await this.#request(`${pathOf(subject)}/versions/${version}`)),
      }));
      return { format: FORMATS[schemaType], text, references: await Promise.all(resolved) };
    };
    return found && resolve(found);
  }

  async latestIdOf(subject: string): Promise<number> {
    return (await this.#request(`${pathOf(subject)}/versions/latest`)).id;
  }

  async #request(path: string, body?: object): Promise<Registered> {
    try {
      const text = await httpRequest(this.#url + path, {
        method: body === undefined ? "GET" : "POST",
        headers: { "content-type": "application/vnd.schemaregistry.v1+json" },
        body: body && JSON.stringify(body),
        timeoutMs: TIMEOUT_MS,
      });
      // A response of another form fails where it is used.
      return JSON.parse(text) as Registered;
    } catch (cause) {
      const registry = `the schema registry at ${new URL(this.#url).origin}`;
      const message =
        cause instanceof HttpError && cause.status !== 401 && cause.status < 500
          ? `${registry} has rejected ${path} with ${reasonOf(cause)}`
          : `${registry} is not available (${reasonOf(cause)}). Check --schema-registry, or leave it out to use Holdfast's`;
      throw new Error(message, { cause });
    }
  }
}

function pathOf(subject: string): string {
  return `/subjects/${encodeURIComponent(subject)}`;
}

function nullIfNotFound(error: Error): null {
  if (error.cause instanceof HttpError && error.cause.status === 404) return null;
  throw error;
}
