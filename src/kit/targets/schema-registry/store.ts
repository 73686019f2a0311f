import { createHash } from "node:crypto";
import { appendFileSync, existsSync, readFileSync, truncateSync } from "node:fs";
import * as z from "zod";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { parse as validate } from "../../../client/validate.ts";
import { RegistryError } from "./errors.ts";
import {
  type Format,
  formatOf,
  SCHEMA_TYPES,
  type SchemaType,
  sortKeys,
  type Spellings,
} from "./formats.ts";

const MAX_STORE_BYTES = 64 * 1024 ** 2;
/** The memory of a version or a config besides its texts. */
const OVERHEAD_BYTES = 1024;

/** The body of a registration or a look-up. Clients send null or an empty value for what they leave out. */
export const definitionSchema = z.object({
  schema: z.string().min(1),
  schemaType: z.enum([...SCHEMA_TYPES, ""]).nullish(),
  references: z
    .array(z.object({ name: z.string(), subject: z.string(), version: z.int() }))
    .nullish(),
  // Clients run the rules of a data contract themselves, so these only need to be returned.
  metadata: z.looseObject({ properties: z.record(z.string(), z.string()).nullish() }).nullish(),
  ruleSet: z.looseObject({}).nullish(),
});
export type Definition = z.infer<typeof definitionSchema>;

/** A line that adds a version. Earlier releases saved no id and no guid. */
const registrationSchema = z.object({
  subject: z.string(),
  definition: definitionSchema,
  id: z.int().positive().optional(),
  guid: z.string().optional(),
});
type Registration = z.infer<typeof registrationSchema>;

/** A line of the file. The subject "" has the global config. */
const changeSchema = z.union([
  registrationSchema,
  z.object({ subject: z.string(), compatibility: z.string() }),
]);

export interface Schema extends Omit<Spellings, "canonical"> {
  readonly id: number;
  /** The `hash` that the schema had when it was registered. */
  readonly guid: string;
  /** The same for all schemas that this release takes for equal. */
  readonly hash: string;
  /** The fields that responses have besides its text. */
  readonly attributes: Omit<Definition, "schema">;
  readonly referenced: readonly Schema[];
}

type Parsed = Omit<Schema, "id" | "guid">;

export interface Version {
  readonly subject: string;
  readonly version: number;
  readonly schema: Schema;
}

/**
 * The schemas and subjects of a cluster, in memory. Records outlive a restart, and are unreadable without their
 * schemas, so each change is appended to a file before it is acknowledged. The file has the ids too, because
 * a later release may take other schemas for equal or valid.
 */
export class SchemaStore {
  readonly #schemas = new Map<number, Schema>();
  readonly #schemasByHash = new Map<string, Schema>();
  readonly #subjects = new Map<string, readonly Version[]>();
  readonly #compatibilities = new Map<string, string>();
  #path: string | null = null;
  readonly #maxBytes: number;
  #bytes = 0;

  /** Creates a store that saves nothing. */
  constructor(maxBytes = MAX_STORE_BYTES) {
    this.#maxBytes = maxBytes;
  }

  /** With a null path, nothing is saved. Rejects with START_FAILED if the file is corrupt. */
  static async open(path: string | null): Promise<SchemaStore> {
    const store = new SchemaStore();
    try {
      for (const line of path === null ? [] : completeLinesOf(path)) {
        const change = validate("invalid line", changeSchema, JSON.parse(line));
        const schema = "definition" in change ? await store.#restore(change) : undefined;
        if ("compatibility" in change)
          store.#compatibilities.set(change.subject, change.compatibility);
        store.#bytes += sizeOf(line, schema);
      }
    } catch (cause) {
      const message = `Cannot load the schema registry from ${path} (${messageOf(cause)}). Remove the file to start without its schemas.`;
      throw new ClusterError("START_FAILED", message, { cause });
    }
    store.#path = path;
    return store;
  }

  get subjects(): string[] {
    return [...this.#subjects.keys()].sort();
  }

  /** The versions of all subjects. */
  get versions(): Version[] {
    return [...this.#subjects.values()].flat();
  }

  /** Adds a version, unless the subject has an equal schema. Equal schemas have one id in all subjects. */
  async register(subject: string, definition: Definition): Promise<Version> {
    const parsed = this.#parse(definition, await formatOf(typeOf(definition)));
    // Nothing is awaited from here on, so no other registration can take the same id.
    const known = this.#versionEqualTo(parsed, subject);
    if (known !== undefined) return known;
    const schema = this.#schemasByHash.get(parsed.hash) ?? this.#numbered(parsed);
    this.#save({ subject, definition, id: schema.id, guid: schema.guid }, schema);
    return this.#add(subject, schema);
  }

  async lookUp(subject: string, definition: Definition): Promise<Version> {
    const format = await formatOf(typeOf(definition));
    // An unknown subject has its own error.
    this.versionsOf(subject);
    const found = this.#versionEqualTo(this.#parse(definition, format), subject);
    if (found !== undefined) return found;
    throw new RegistryError("schemaNotFound", `Schema not found under subject '${subject}'`);
  }

  /** Returns the schema with an id or a guid. */
  schema(key: string): Schema {
    const found =
      this.#schemas.get(Number(key)) ??
      [...this.#schemas.values()].find(({ guid }) => guid === key);
    if (found !== undefined) return found;
    throw new RegistryError("schemaNotFound", `Schema ${key} not found`);
  }

  versionsOf(subject: string): readonly Version[] {
    const versions = this.#subjects.get(subject);
    if (versions !== undefined) return versions;
    throw new RegistryError("subjectNotFound", `Subject '${subject}' not found.`);
  }

  /** `version` is a number from 1 on, or `latest`, which is also -1. */
  version(subject: string, version: string): Version {
    if (!/^(?:latest|-1|[1-9]\d*)$/.test(version)) {
      const message = `The version '${version}' is invalid. Use a number from 1 on, or "latest".`;
      throw new RegistryError("invalidVersion", message);
    }
    const found = this.versionsOf(subject).at(/^\d/.test(version) ? Number(version) - 1 : -1);
    if (found !== undefined) return found;
    throw new RegistryError("versionNotFound", `Version ${version} not found.`);
  }

  compatibilityOf(subject: string): string | undefined {
    return this.#compatibilities.get(subject);
  }

  /** The level is only stored: some clients set it when they register, and read it back. */
  setCompatibility(subject: string, compatibility: string): void {
    if (this.#compatibilities.get(subject) === compatibility) return;
    this.#save({ subject, compatibility });
    this.#compatibilities.set(subject, compatibility);
  }

  /** Adds a saved version. A schema that no longer parses is served as it was written. */
  async #restore({ subject, definition, id, guid }: Registration): Promise<Schema> {
    const format = await formatOf(typeOf(definition));
    const parsed = this.#parse(definition, (text, referenced) => {
      try {
        return format(text, referenced);
      } catch {
        return { text, serialized: text, canonical: text };
      }
    });
    if (id !== undefined) {
      const schema = this.#schemas.get(id) ?? { ...parsed, id, guid: guid ?? parsed.hash };
      return this.#add(subject, schema).schema;
    }
    // The line would not exist if its writer had found an equal version in the subject.
    const isShared = this.#versionEqualTo(parsed, subject) === undefined;
    const shared = isShared ? this.#schemasByHash.get(parsed.hash) : undefined;
    return this.#add(subject, shared ?? this.#numbered(parsed)).schema;
  }

  #numbered(parsed: Parsed): Schema {
    return { ...parsed, id: this.#schemas.size + 1, guid: parsed.hash };
  }

  #versionEqualTo({ hash }: Parsed, subject: string): Version | undefined {
    return this.#subjects.get(subject)?.findLast(({ schema }) => schema.hash === hash);
  }

  #add(subject: string, schema: Schema): Version {
    const versions = this.#subjects.get(subject) ?? [];
    const added = { subject, version: versions.length + 1, schema };
    this.#schemas.set(schema.id, schema);
    this.#schemasByHash.set(schema.hash, schema);
    this.#subjects.set(subject, [...versions, added]);
    return added;
  }

  #parse(definition: Definition, format: Format): Parsed {
    const type = typeOf(definition);
    try {
      const references = (definition.references ?? []).map(({ name, subject, version }) => ({
        name,
        ...this.version(subject, String(version)),
      }));
      const referenced = references.map((each) => each.schema);
      const { canonical, ...spellings } = format(definition.schema, textsOf(referenced));
      const attributes = {
        ...(type !== "AVRO" && { schemaType: type }),
        ...(references.length > 0 && {
          references: references.map(({ name, subject, version }) => ({ name, subject, version })),
        }),
        metadata: definition.metadata ?? undefined,
        ruleSet: definition.ruleSet ?? undefined,
      };
      const hash = guidOf(JSON.stringify([canonical, attributes], sortKeys));
      return { hash, attributes, referenced, ...spellings };
    } catch (error) {
      throw new RegistryError("invalidSchema", `Invalid ${type} schema: ${messageOf(error)}`);
    }
  }

  /** Counts a change and its schema against the limit, and saves it. */
  #save(change: z.infer<typeof changeSchema>, schema?: Schema): void {
    const line = JSON.stringify(change);
    const bytes = sizeOf(line, schema);
    if (this.#bytes + bytes > this.#maxBytes) {
      const message = `Holdfast's schema registry is full: it holds at most ${this.#maxBytes / 1024 ** 2} MiB. Start a new cluster.`;
      throw new RegistryError("notPermitted", message);
    }
    if (this.#path !== null) appendFileSync(this.#path, `${line}\n`, { flush: true });
    this.#bytes += bytes;
  }
}

function typeOf({ schemaType }: Definition): SchemaType {
  return SCHEMA_TYPES.find((each) => each === schemaType) ?? "AVRO";
}

/** The texts count for each version, because a list of the versions repeats them. */
function sizeOf(line: string, schema?: Schema): number {
  const { text = "", serialized = "" } = schema ?? {};
  return OVERHEAD_BYTES + line.length + text.length + serialized.length;
}

/** Returns the texts of some schemas, and of all that they refer to. */
function textsOf(schemas: readonly Schema[]): string[] {
  const all = new Set(schemas);
  // The iteration also visits the elements that it adds.
  for (const { referenced } of all) for (const each of referenced) all.add(each);
  return Array.from(all, ({ text }) => text);
}

function guidOf(text: string): string {
  const hex = createHash("sha256").update(text).digest("hex");
  return hex.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, "$1-$2-$3-$4-$5");
}

/** Reads a file, which need not exist, and truncates a last line that a crash has left incomplete. */
function completeLinesOf(path: string): string[] {
  if (!existsSync(path)) return [];
  const bytes = readFileSync(path);
  truncateSync(path, bytes.lastIndexOf("\n") + 1);
  return bytes.toString().split("\n").slice(0, -1);
}
