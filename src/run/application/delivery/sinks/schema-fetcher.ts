import { ignore } from "../../../../base/ignore.ts";
import type { Decoder } from "../../../../audit/codecs/decoder.ts";
import { schemaIdOf } from "../../../../audit/codecs/wire-format.ts";
import type { EventSink } from "../../../../timeline/writer.ts";
import type { RegistryClient } from "../common/registry-client.ts";

/** Fetches the schemas of records. It gives each to the run's decoder, and through the timeline to the audit's. */
export class SchemaFetcher {
  /** Set for fed ids without a location, which are found in any bytes. A schema then only shows the words of an output. */
  isOptional = false;
  readonly #registry: RegistryClient;
  readonly #decoder: Decoder;
  readonly #timeline: EventSink;
  /** The ids that have been looked up, whether or not the registry has them. */
  readonly #known = new Set<number>();

  constructor(registry: RegistryClient, decoder: Decoder, timeline: EventSink) {
    this.#registry = registry;
    this.#decoder = decoder;
    this.#timeline = timeline;
  }

  /**
   * Fetches the schemas that keys and values name. Rejects if the registry is not available, or if a schema does not load:
   * a search in the raw bytes could miss an id, or find one in another field.
   */
  async fetchFor(fields: readonly (Buffer | null)[]): Promise<void> {
    for (const id of new Set(fields.map(schemaIdOf))) {
      if (id === undefined) continue;
      await (this.isOptional ? this.#fetch(id).catch(() => this.#known.add(id)) : this.#fetch(id));
      const error = this.#decoder.errors.get(id);
      if (error !== undefined && !this.isOptional) throw new Error(error);
    }
  }

  /** Fetches the latest schemas of topics that no sink reads, so that a trace can show an id there. Never rejects. */
  async fetchLatest(topics: Iterable<string>): Promise<void> {
    const subjects = [...topics].flatMap((topic) => [`${topic}-key`, `${topic}-value`]);
    const fetch = async (subject: string) => this.#fetch(await this.#registry.latestIdOf(subject));
    await Promise.all(subjects.map((subject) => fetch(subject).catch(ignore)));
  }

  async #fetch(id: number): Promise<void> {
    if (this.#known.has(id)) return;
    const schema = await this.#registry.schemaOf(id);
    if (schema !== null) {
      await this.#decoder.add({ id, schema });
      this.#timeline.append({ kind: "schema", id, schema });
    }
    this.#known.add(id);
  }
}
