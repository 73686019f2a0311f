import type { Clock } from "../../base/clock.ts";
import type { Disk } from "../../base/disk.ts";
import type { Logger } from "../../base/logger.ts";
import { describeRule, type FaultRule } from "../../storage/disk/fault-rules.ts";
import { type FaultedCall, FaultyDisk } from "../../storage/disk/faulty-disk.ts";

export interface Dependencies {
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * The disk faults of this process, for testing applications against a failing broker. Each rule
 * applies either above the page cache or below it. The rules come from a file or from the supervisor.
 */
export class DiskFaults {
  readonly #dependencies: Dependencies;
  readonly #disks: { readonly at: FaultRule["at"]; readonly disk: FaultyDisk }[] = [];
  /** The callbacks that were passed to `add`, by rule name. */
  readonly #hitListeners = new Map<string, () => void>();
  #rules: readonly FaultRule[] = [];

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
  }

  /** Wraps `disk` so that it fails according to the rules for the layer `at`. */
  over(disk: Disk, at: FaultRule["at"]): Disk {
    const faulty = new FaultyDisk({ disk, clock: this.#dependencies.clock }, this.#rulesAt(at));
    faulty.setFaultListener((rule, call) => this.#onFault(rule, call));
    this.#disks.push({ at, disk: faulty });
    return faulty;
  }

  /** Replaces all rules and resets their match counts. `file` is their source, for the log. */
  setRules(rules: readonly FaultRule[], file: string): void {
    this.#rules = rules;
    for (const { at, disk } of this.#disks) disk.setRules(this.#rulesAt(at));
    this.#logRules({ file });
  }

  /** Adds a rule with a unique name. `onHit` is called for each fault, before the broker sees it. */
  add(rule: FaultRule, onHit: () => void): void {
    this.#rules = [...this.#rules, rule];
    this.#hitListeners.set(rule.name, onHit);
    for (const { at, disk } of this.#disks) if (at === rule.at) disk.addRule(rule);
    this.#logRules({});
  }

  remove(name: string): void {
    this.#rules = this.#rules.filter((rule) => rule.name !== name);
    this.#hitListeners.delete(name);
    for (const { disk } of this.#disks) disk.removeRule(name);
    this.#logRules({});
  }

  #rulesAt(at: FaultRule["at"]): FaultRule[] {
    return this.#rules.filter((rule) => rule.at === at);
  }

  #logRules(fields: object): void {
    const rules = this.#rules.map(describeRule);
    this.#dependencies.logger.warn(
      { ...fields, rules },
      rules.length === 0
        ? "No disk faults are active"
        : "Injected disk faults are active: this broker will fail on purpose",
    );
  }

  #onFault(rule: FaultRule, { operation, path }: FaultedCall): void {
    this.#dependencies.logger.warn({ rule: rule.name, operation, path }, "Injected a disk fault");
    this.#hitListeners.get(rule.name)?.();
  }
}
