import { messageOf } from "../../client/errors.ts";
import type { RunEvent, SchemaEvent } from "../../timeline/run-events.ts";
import type { ParsedSchema } from "./codec.ts";
import { loadSchema } from "./load.ts";
import { HEADER_BYTES, schemaIdOf } from "./wire-format.ts";

/** Decodes keys and values in Confluent's wire format, with the schemas that a run has fetched. */
export class Decoder {
  /** For each schema that does not load, by its id, a clause that names it and its error. */
  readonly errors = new Map<number, string>();
  readonly #schemas = new Map<number, ParsedSchema>();

  /** Returns a decoder with the schemas on a timeline. */
  static async of(events: Iterable<RunEvent>): Promise<Decoder> {
    const decoder = new Decoder();
    for (const event of events) {
      if (
        event.kind === "description" &&
        event.source.isFed &&
        event.source.idPointer === undefined &&
        event.sinks.every(({ idAt }) => idAt === undefined)
      )
        break;
      if (event.kind === "schema") await decoder.add(event);
    }
    return decoder;
  }

  /** A schema that does not load stays unknown, and gets an entry in `errors`. */
  async add({ id, schema }: Pick<SchemaEvent, "id" | "schema">): Promise<void> {
    try {
      this.#schemas.set(id, await loadSchema(schema));
    } catch (error) {
      const name = `the ${schema.format} schema with the id ${id} in the registry`;
      this.errors.set(id, `${name} does not load: ${messageOf(error).replace(/\.$/, "")}`);
    }
  }

  /** Returns the strings, numbers and bytes in a key or value, or else the bytes themselves if they do not decode. */
  valuesOf(bytes: Buffer): (string | Buffer)[] {
    return leavesOf(this.decode(bytes));
  }

  /** Returns the decoded form of a key or value, or else the bytes themselves. */
  decode(bytes: Buffer): unknown {
    const schema = this.#schemas.get(schemaIdOf(bytes) ?? 0);
    try {
      return schema === undefined ? bytes : schema.decode(bytes.subarray(HEADER_BYTES));
    } catch {
      return bytes;
    }
  }
}

/** The names count as well, because the key of a map may be an id. */
function leavesOf(value: unknown): (string | Buffer)[] {
  if (typeof value === "string" || Buffer.isBuffer(value)) return [value];
  if (typeof value === "number" || typeof value === "bigint") return [String(value)];
  if (typeof value !== "object" || value === null) return [];
  return (Array.isArray(value) ? value : Object.entries(value)).flatMap(leavesOf);
}
