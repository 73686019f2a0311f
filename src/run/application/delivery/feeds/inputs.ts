import { type Clock, SystemClock } from "../../../../base/clock.ts";
import type { Schema } from "../../../../timeline/run-events.ts";
import type { RegistryClient } from "../common/registry-client.ts";
import { type Fill, type SavedValues, withSaved } from "../common/request-step.ts";
import type { SchemaFile } from "../common/schema-file.ts";
import { hasId, PLACEHOLDER, render, type Templates } from "../common/templates.ts";
import { SchemaEncoder } from "./schema-encoder.ts";

const PARTS = ["key", "value"] as const;
/** The id with which a template is tried on its schema. */
const SAMPLE_ID = "50000000000000";

/** The schemas with which the keys and the values are encoded. Without one, they are text. */
export interface Schemas {
  readonly key?: SchemaFile | undefined;
  readonly value?: SchemaFile | undefined;
  /** The topic under whose subjects they are registered, for Confluent's wire format. */
  readonly topic?: string | undefined;
}

/** The parts of an input, as text or as bytes. A feed of lines sends only the value. */
export interface Input<Part> {
  /** Null if the feed chooses the key. */
  readonly key: Part | null;
  readonly value: Part;
  readonly headers: readonly { readonly key: string; readonly value: Part }[];
}

/** How the text of a value becomes bytes. */
export interface Encoding {
  readonly format: "text" | Schema["format"];
  /** Whether the bytes start as in Confluent's wire format: with a zero byte, and the schema's id in four bytes. */
  readonly hasSchemaId: boolean;
}

/** Makes the inputs of all feeds. An id always gives the same input. */
export class Inputs {
  /** The encoding of the values. */
  readonly encoding: Encoding;
  readonly #templates: Templates;
  readonly #schemas: Schemas;
  readonly #clock: Clock;
  readonly #saved: SavedValues;
  readonly #encoders: { key?: SchemaEncoder; value?: SchemaEncoder } = {};
  /** The `{now}` of each id, if a template has that. */
  readonly #timesMs = new Map<string, number>();

  constructor(
    templates: Templates,
    schemas: Schemas = {},
    clock: Clock = new SystemClock(),
    saved: SavedValues = {},
  ) {
    const { value, topic } = schemas;
    this.encoding = {
      format: value?.format ?? "text",
      hasSchemaId: value !== undefined && topic !== undefined,
    };
    this.#templates = templates;
    this.#schemas = schemas;
    this.#clock = clock;
    this.#saved = saved;
  }

  /** Whether the template of the key gives several inputs the same key. */
  get hasRecurringKeys(): boolean {
    return this.#templates.key !== null && !hasId(this.#templates.key);
  }

  get headerTemplates(): Templates["headers"] {
    return this.#templates.headers;
  }

  /** Reads the schemas, and checks that the templates fit them. Rejects with ClusterError INVALID_ARGUMENT. */
  async load(): Promise<void> {
    for (const part of PARTS) {
      const file = this.#schemas[part];
      if (file === undefined) continue;
      // No value has been saved yet. A digit can stand for a string as well as for a number.
      const sample = this.textOf(SAMPLE_ID)[part]?.replaceAll(PLACEHOLDER, "0") ?? "";
      this.#encoders[part] = await SchemaEncoder.load(file, `--${part}`, sample);
    }
  }

  /** Loads the schemas and registers them. It must precede `bytesOf`. */
  async prepare(registry: RegistryClient): Promise<void> {
    await this.load();
    const { topic } = this.#schemas;
    if (topic === undefined) return;
    for (const part of PARTS) await this.#encoders[part]?.register(registry, `${topic}-${part}`);
  }

  /** Replaces the placeholders in a template. */
  render(template: string, id: string, fill: Fill = withSaved): string {
    return fill(render(template, id, this.#timeMsOf), this.#saved);
  }

  /** Returns an input before it is encoded. A key or value that has a schema is JSON. */
  textOf(id: string): Input<string> {
    const { key, value, headers } = this.#templates;
    return {
      key: key === null ? null : this.render(key, id),
      value: this.render(value, id),
      headers: Object.entries(headers).map(([name, template]) => ({
        key: name,
        value: this.render(template, id),
      })),
    };
  }

  bytesOf(id: string): Input<Buffer> {
    const { key, value, headers } = this.textOf(id);
    return {
      key: key === null ? null : this.#encode("key", key),
      value: this.#encode("value", value),
      headers: headers.map((header) => ({ key: header.key, value: Buffer.from(header.value) })),
    };
  }

  #encode(part: "key" | "value", text: string): Buffer {
    return this.#encoders[part]?.encode(text) ?? Buffer.from(text);
  }

  readonly #timeMsOf = (id: string): number =>
    this.#timesMs.getOrInsertComputed(id, () => Math.floor(this.#clock.wallMs()));
}
