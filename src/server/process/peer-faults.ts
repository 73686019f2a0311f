import { readFileSync } from "node:fs";
import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import type { Rpc } from "../../base/rpc.ts";
import { FaultRuleError } from "../../storage/disk/fault-file.ts";
import { FaultyRpc, type FaultyRpcOptions, type BlockedLink } from "../../rpc/faulty-rpc.ts";

/**
 * Injects the network partitions listed in the `holdfast.peer.faults` file, for testing. The file
 * is a JSON list of blocked directions, such as `[{"from": 1, "to": 2}]`, where `"*"` matches any
 * node. All nodes can share one file; each applies the entries that involve it.
 */
export class PeerFaults {
  readonly #dependencies: { readonly clock: Clock; readonly logger: Logger };
  readonly #path: string;
  readonly #rpcs: FaultyRpc[] = [];
  #blockedLinks: readonly BlockedLink[];

  private constructor(
    dependencies: { readonly clock: Clock; readonly logger: Logger },
    path: string,
  ) {
    this.#dependencies = dependencies;
    this.#path = path;
    this.#blockedLinks = this.#read();
    this.#logFaults();
  }

  /** Loads the file. Throws FaultRuleError, whose message names the file. */
  static load(
    dependencies: { readonly clock: Clock; readonly logger: Logger },
    path: string,
  ): PeerFaults {
    return new PeerFaults(dependencies, path);
  }

  /** Wraps `rpc` so that it drops the blocked traffic. */
  over(rpc: Rpc, options: FaultyRpcOptions): Rpc {
    const faulty = new FaultyRpc({ rpc, clock: this.#dependencies.clock }, options);
    faulty.setBlockedLinks(this.#blockedLinks);
    this.#rpcs.push(faulty);
    return faulty;
  }

  /** Reloads the file. If it is invalid, logs the error and keeps the current faults. */
  reload(): void {
    try {
      this.#blockedLinks = this.#read();
    } catch (error) {
      if (!(error instanceof FaultRuleError)) throw error;
      this.#dependencies.logger.error(
        {},
        `Keeping the current network faults, because the file is invalid: ${error.message}`,
      );
      return;
    }
    for (const rpc of this.#rpcs) rpc.setBlockedLinks(this.#blockedLinks);
    this.#logFaults();
  }

  #read(): readonly BlockedLink[] {
    try {
      return parseBlockedLinks(JSON.parse(readFileSync(this.#path, "utf8")));
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      throw new FaultRuleError(`holdfast.peer.faults=${this.#path}: ${reason}`, { cause: error });
    }
  }

  #logFaults(): void {
    const { logger } = this.#dependencies;
    const blockedLinks = this.#blockedLinks.map(({ from, to }) => `${from ?? "*"} to ${to ?? "*"}`);
    const fields = { file: this.#path, blockedLinks };
    if (blockedLinks.length === 0) logger.info(fields, "No network faults are active");
    else {
      logger.warn(
        fields,
        "Injected network faults are active: traffic between some nodes is blocked on purpose",
      );
    }
  }
}

/** Validates the parsed JSON of a peer faults file. Throws FaultRuleError. */
export function parseBlockedLinks(value: unknown): readonly BlockedLink[] {
  if (!Array.isArray(value)) {
    throw new FaultRuleError(
      'must be a JSON list of blocked links, such as [{"from": 1, "to": 2}]',
    );
  }
  return value.map((item: unknown, index) => {
    const where = `entry ${index + 1}`;
    const given = new Map<string, unknown>(Object.entries(new Object(item)));
    const unknown = [...given.keys()].find((key) => key !== "from" && key !== "to");
    if (unknown !== undefined) throw new FaultRuleError(`${where}: unknown field ${unknown}`);
    return { from: nodeOf(given, "from", where), to: nodeOf(given, "to", where) };
  });
}

function nodeOf(given: ReadonlyMap<string, unknown>, key: string, where: string): number | null {
  const value = given.get(key);
  if (value === "*") return null;
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
  const text = (JSON.stringify(value) as string | undefined) ?? "missing";
  throw new FaultRuleError(`${where}: ${key} must be a node id or "*", but is ${text}`);
}
