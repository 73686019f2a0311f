import { createHash } from "node:crypto";
import { appendFileSync, existsSync, readFileSync, truncateSync } from "node:fs";
import * as z from "zod";
import { ClusterError, messageOf } from "../../../client/errors.ts";
import { parse as validate } from "../../../client/validate.ts";
import { RegistryError } from "./errors.ts";
import { formatOf, SCHEMA_TYPES, sortKeys, type Spellings } from "./formats.ts";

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

/** A line of the file. The subject "" has the global config. */
const changeSchema = z.union([
  z.object({ subject: z.string(), definition: definitionSchema }),
  z.object({ subject: z.string(), compatibility: z.string() }),
]);

export interface Schema extends Omit<Spellings, "canonical"> {
  readonly id: number;
  /** A hash of the schema's canonical form. */
  readonly guid: string;
  /** The fields that responses have besides its text. */
  readonly attributes: Omit<Definition, "schema">;
  readonly referenced: readonly Schema[];
}

export interface Version {
  readonly subject: string;
  readonly version: number;
  readonly schema: Schema;
}

/**
 * The schemas and subjects of a cluster, in memory. Records outlive a restart, and are unreadable without their
 * schemas, so each change is appended to a file before it is acknowledged. Replaying the file gives the same ids.
 */
export class SchemaStore {
  readonly #schemas = new Map<string, Schema>();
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
        if ("definition" in change) await store.register(change.subject, change.definition);
        else store.setCompatibility(change.subject, change.compatibility);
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
    const parse = await this.#parserOf(definition);
    const schema = parse();
    const versions = this.#subjects.get(subject) ?? [];
    const known = versions.find((each) => each.schema === schema);
    if (known !== undefined) return known;
    // The texts count for each version, because a list of the versions repeats them.
    this.#save({ subject, definition }, [schema.text, schema.serialized]);
    const added = { subject, version: versions.length + 1, schema };
    this.#schemas.set(schema.guid, schema);
    this.#subjects.set(subject, [...versions, added]);
    return added;
  }

  async lookUp(subject: string, definition: Definition): Promise<Version> {
    const parse = await this.#parserOf(definition);
    const versions = this.versionsOf(subject);
    const schema = parse();
    const found = versions.find((each) => each.schema === schema);
    if (found !== undefined) return found;
    throw new RegistryError("schemaNotFound", `Schema not found under subject '${subject}'`);
  }

  /** Returns the schema with an id or a guid. */
  schema(key: string): Schema {
    const found = this.#schemas.get(key) ?? [...this.#schemas.values()][Number(key) - 1];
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
    this.#save({ subject, compatibility }, []);
    this.#compatibilities.set(subject, compatibility);
  }

  /**
   * Returns a function that returns the stored schema that equals a definition, or else the next one to store. It is
   * synchronous, so that no other registration can take that id before the caller has stored it.
   */
  async #parserOf({ schema, schemaType, ...rest }: Definition): Promise<() => Schema> {
    const type = SCHEMA_TYPES.find((each) => each === schemaType) ?? "AVRO";
    const format = await formatOf(type);
    return () => {
      try {
        const references = (rest.references ?? []).map(({ name, subject, version }) => ({
          name,
          ...this.version(subject, String(version)),
        }));
        const referenced = references.map((each) => each.schema);
        const { canonical, ...spellings } = format(schema, textsOf(referenced));
        const attributes = {
          ...(type !== "AVRO" && { schemaType: type }),
          ...(references.length > 0 && {
            references: references.map(({ name, subject, version }) => ({
              name,
              subject,
              version,
            })),
          }),
          metadata: rest.metadata ?? undefined,
          ruleSet: rest.ruleSet ?? undefined,
        };
        const guid = guidOf(JSON.stringify([canonical, attributes], sortKeys));
        const id = this.#schemas.size + 1;
        return this.#schemas.get(guid) ?? { id, guid, attributes, referenced, ...spellings };
      } catch (error) {
        throw new RegistryError("invalidSchema", `Invalid ${type} schema: ${messageOf(error)}`);
      }
    };
  }

  /** Counts a change and the `texts` that it adds against the limit, and saves it. */
  #save(change: z.infer<typeof changeSchema>, texts: readonly string[]): void {
    const line = `${JSON.stringify(change)}\n`;
    const bytes = [line, ...texts].reduce((sum, { length }) => sum + length, OVERHEAD_BYTES);
    if (this.#bytes + bytes > this.#maxBytes) {
      const message = `Holdfast's schema registry is full: it holds at most ${this.#maxBytes / 1024 ** 2} MiB. Start a new cluster.`;
      throw new RegistryError("notPermitted", message);
    }
    if (this.#path !== null) appendFileSync(this.#path, line, { flush: true });
    this.#bytes += bytes;
  }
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
