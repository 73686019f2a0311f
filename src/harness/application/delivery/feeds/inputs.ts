import { render, type Templates } from "../common/templates.ts";

/** The parts of an input, as text or as bytes. A feed of lines sends only the value. */
export interface Input<Part> {
  /** Null if the feed chooses the key. */
  readonly key: Part | null;
  readonly value: Part;
  readonly headers: readonly { readonly key: string; readonly value: Part }[];
}

/** How the text of a value becomes bytes. */
export interface Encoding {
  readonly format: "text" | "avro" | "protobuf" | "json-schema";
  /** Whether the bytes start as in Confluent's wire format: with a zero byte, and the schema's id in four bytes. */
  readonly hasSchemaId: boolean;
}

/** Makes the inputs of all feeds. An id always gives the same input. */
export class Inputs {
  readonly #templates: Templates;

  constructor(templates: Templates) {
    this.#templates = templates;
  }

  /** The encoding of the values. */
  readonly encoding: Encoding = { format: "text", hasSchemaId: false };

  /** Replaces the placeholders in a template. */
  render(template: string, id: string): string {
    return render(template, id);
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
      key: key === null ? null : Buffer.from(key),
      value: Buffer.from(value),
      headers: headers.map((header) => ({ key: header.key, value: Buffer.from(header.value) })),
    };
  }
}
