import { readFileSync } from "node:fs";
import type { Clock } from "../../base/clock.ts";
import type { Logger } from "../../base/logger.ts";
import type { Rpc } from "../../base/rpc.ts";
import { FaultRuleError } from "../../storage/disk/fault-rules.ts";
import { FaultyRpc, type FaultyRpcOptions, type LinkFault } from "../../rpc/faulty-rpc.ts";

interface Dependencies {
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The faults on this process's traffic with other nodes. They come from a file or from the supervisor. */
export class PeerFaults {
  readonly #dependencies: Dependencies;
  readonly #rpcs: FaultyRpc[] = [];
  #links: readonly LinkFault[] = [];

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
  }

  /** Wraps `rpc` so that it blocks and delays traffic. */
  over(rpc: Rpc, options: FaultyRpcOptions): Rpc {
    const faulty = new FaultyRpc({ rpc, clock: this.#dependencies.clock }, options);
    faulty.setLinkFaults(this.#links);
    this.#rpcs.push(faulty);
    return faulty;
  }

  /** Replaces all faults. `file` is their source, for the log. */
  setLinks(links: readonly LinkFault[], file?: string): void {
    this.#links = links;
    for (const rpc of this.#rpcs) rpc.setLinkFaults(links);
    const { logger } = this.#dependencies;
    const fields = { file, links: links.map(describeLink) };
    if (links.length === 0) logger.info(fields, "No network faults are active");
    else {
      logger.warn(
        fields,
        "Injected network faults are active: traffic between some nodes is blocked or delayed on purpose",
      );
    }
  }
}

/**
 * The network partitions that the `holdfast.peer.faults` file lists. The file is a JSON list of
 * blocked directions, such as `[{"from": 1, "to": 2}]`, where `"*"` matches any node. All nodes can
 * share one file; each applies the entries that involve it.
 */
export class PeerFaultFile {
  readonly faults: PeerFaults;
  readonly #logger: Logger;
  readonly #path: string;

  private constructor(dependencies: Dependencies, path: string) {
    this.faults = new PeerFaults(dependencies);
    this.#logger = dependencies.logger;
    this.#path = path;
  }

  /** Loads the file. Throws FaultRuleError, whose message names the file. */
  static load(dependencies: Dependencies, path: string): PeerFaultFile {
    const file = new PeerFaultFile(dependencies, path);
    file.faults.setLinks(file.#read(), path);
    return file;
  }

  /** Reloads the file. If it is invalid, logs the error and keeps the current faults. */
  reload(): void {
    try {
      this.faults.setLinks(this.#read(), this.#path);
    } catch (error) {
      if (!(error instanceof FaultRuleError)) throw error;
      this.#logger.error(
        {},
        `Keeping the current network faults, because the file is invalid: ${error.message}`,
      );
    }
  }

  #read(): readonly LinkFault[] {
    try {
      return parseBlockedLinks(JSON.parse(readFileSync(this.#path, "utf8")));
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      throw new FaultRuleError(`holdfast.peer.faults=${this.#path}: ${reason}`, { cause: error });
    }
  }
}

/** Validates the parsed JSON of a peer faults file. Throws FaultRuleError. */
export function parseBlockedLinks(value: unknown): readonly LinkFault[] {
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

function describeLink({ from, to, latencyMs }: LinkFault): string {
  const effect = latencyMs === undefined ? "blocked" : `delayed by ${latencyMs} ms`;
  return `${from ?? "*"} to ${to ?? "*"} ${effect}`;
}

function nodeOf(given: ReadonlyMap<string, unknown>, key: string, where: string): number | null {
  const value = given.get(key);
  if (value === "*") return null;
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
  const text = (JSON.stringify(value) as string | undefined) ?? "missing";
  throw new FaultRuleError(`${where}: ${key} must be a node id or "*", but is ${text}`);
}
