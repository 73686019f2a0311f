import { ClusterError } from "../../../../client/errors.ts";
import type { Encoder } from "../../../../audit/codecs/codec.ts";
import { loadSchema } from "../../../../audit/codecs/load.ts";
import { headerOf } from "../../../../audit/codecs/wire-format.ts";
import type { Schema } from "../../../../timeline/run-events.ts";
import type { RegistryClient } from "../common/registry-client.ts";
import { readSchema, type SchemaFile } from "../common/schema-file.ts";
import { reasonOf } from "../common/text.ts";

/** Encodes the keys or the values of a feed with a schema. */
export class SchemaEncoder {
  readonly #schema: Schema;
  readonly #encoder: Encoder;
  /** The start of Confluent's wire format, once the schema is registered. */
  #prefix: Buffer | null = null;

  private constructor(schema: Schema, encoder: Encoder) {
    this.#schema = schema;
    this.#encoder = encoder;
  }

  /** Reads a schema, and tries it on a sample of the template in `flag`. Rejects with ClusterError INVALID_ARGUMENT. */
  static async load(file: SchemaFile, flag: string, sample: string): Promise<SchemaEncoder> {
    let problem = (reason: string) => `Invalid ${file.option}: ${reason}.`;
    try {
      const schema = readSchema(file);
      const encoder = await (await loadSchema(schema)).encoderOf(file.message);
      problem = (reason) =>
        `${flag} does not fit ${file.option}: ${reason}. Write it as JSON with the schema's fields; it is now ${sample}`;
      encoder.encode(sample);
      return new SchemaEncoder(schema, encoder);
    } catch (cause) {
      throw new ClusterError("INVALID_ARGUMENT", problem(reasonOf(cause)), { cause });
    }
  }

  async register(registry: RegistryClient, subject: string): Promise<void> {
    const { id } = await registry.register(subject, this.#schema);
    this.#prefix = Buffer.concat([headerOf(id), this.#encoder.messageIndexes ?? Buffer.alloc(0)]);
  }

  encode(json: string): Buffer {
    const data = this.#encoder.encode(json);
    return this.#prefix === null ? data : Buffer.concat([this.#prefix, data]);
  }
}
