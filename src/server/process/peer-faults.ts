import { readFileSync } from "node:fs";
import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import type { Rpc } from "../../base/rpc.ts";
import { FaultRuleError } from "../../storage/disk/fault-file.ts";
import { FaultyRpc, type FaultyRpcOptions, type BlockedLink } from "../../rpc/faulty-rpc.ts";

/**
 * The cuts between nodes of `holdfast.peer.faults`: a JSON list such as `[{"from": 1, "to": 2}]`, where `*` is any
 * node. The same file will do for all nodes: each minds the cuts that concern it. For tests.
 */
export class PeerFaults {
  readonly #dependencies: { readonly clock: Clock; readonly logger: Logger };
  readonly #path: string;
  readonly #rpcs: FaultyRpc[] = [];
  #cuts: readonly BlockedLink[];

  private constructor(
    dependencies: { readonly clock: Clock; readonly logger: Logger },
    path: string,
  ) {
    this.#dependencies = dependencies;
    this.#path = path;
    this.#cuts = this.#read();
    this.#say();
  }

  /** Reads the file. Throws FaultRuleError, with the name of the file. */
  static load(
    dependencies: { readonly clock: Clock; readonly logger: Logger },
    path: string,
  ): PeerFaults {
    return new PeerFaults(dependencies, path);
  }

  /** The way to other nodes, with the cuts. */
  over(rpc: Rpc, options: FaultyRpcOptions): Rpc {
    const cut = new FaultyRpc({ rpc, clock: this.#dependencies.clock }, options);
    cut.setBlockedLinks(this.#cuts);
    this.#rpcs.push(cut);
    return cut;
  }

  /** Reads the file again. What cannot be read changes nothing, and is said. */
  reload(): void {
    try {
      this.#cuts = this.#read();
    } catch (error) {
      if (!(error instanceof FaultRuleError)) throw error;
      this.#dependencies.logger.error({}, `${error.message}; the cuts stay as they were`);
      return;
    }
    for (const rpc of this.#rpcs) rpc.setBlockedLinks(this.#cuts);
    this.#say();
  }

  #read(): readonly BlockedLink[] {
    try {
      return parseCuts(JSON.parse(readFileSync(this.#path, "utf8")));
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      throw new FaultRuleError(`holdfast.peer.faults=${this.#path}: ${reason}`, { cause: error });
    }
  }

  #say(): void {
    const { logger } = this.#dependencies;
    const cuts = this.#cuts.map(({ from, to }) => `${from ?? "*"} to ${to ?? "*"}`);
    const facts = { file: this.#path, cuts };
    if (cuts.length === 0) logger.info(facts, "no cuts between nodes are active");
    else {
      logger.warn(
        facts,
        "cuts between nodes are active, for tests: this node will not hear, or not be heard",
      );
    }
  }
}

/** Throws FaultRuleError. */
export function parseCuts(value: unknown): readonly BlockedLink[] {
  if (!Array.isArray(value)) {
    throw new FaultRuleError('it must be a list of cuts, such as [{"from": 1, "to": 2}]');
  }
  return value.map((item: unknown, index) => {
    const where = `cut ${index + 1}`;
    const given = new Map<string, unknown>(Object.entries(new Object(item)));
    const unknown = [...given.keys()].find((key) => key !== "from" && key !== "to");
    if (unknown !== undefined) throw new FaultRuleError(`${where}: ${unknown} is not known`);
    return { from: nodeOf(given, "from", where), to: nodeOf(given, "to", where) };
  });
}

function nodeOf(given: ReadonlyMap<string, unknown>, key: string, where: string): number | null {
  const value = given.get(key);
  if (value === "*") return null;
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
  const text = (JSON.stringify(value) as string | undefined) ?? "missing";
  throw new FaultRuleError(`${where}: ${key} is ${text}, must be a node's id or "*"`);
}
