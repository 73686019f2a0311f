import { setTimeout as pause } from "node:timers/promises";
import { ignore } from "../../../src/base/ignore.ts";
import type { Cluster } from "../../../src/index.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { until } from "../../support/until.ts";
import { type Library, Member, type MemberOptions, type Protocol } from "./members.ts";

export const PARTITION_COUNT = 6;
const ROUND_INTERVAL_MS = 250;

/** A consumer group with one member per library, and a producer that keeps writing to its topic. */
export class Application implements AsyncDisposable {
  /** The current members. */
  readonly members = new Map<Library, Member>();
  readonly #options: Omit<MemberOptions, "protocol">;
  readonly #allMembers: Member[] = [];
  /** The acknowledged values. Each round has one for every partition. */
  readonly #rounds: string[][] = [];
  readonly #producing: Promise<void>;
  #isStopping = false;

  constructor(cluster: Cluster, group: string, output: string | null) {
    this.#options = { bootstrap: cluster.bootstrapServers, group, output };
    this.#producing = this.#produce(cluster);
  }

  /** Starts a library's member, after its previous one has left the group. */
  async deploy(library: Library, protocol: Protocol): Promise<void> {
    await this.members.get(library)?.leave();
    const member = new Member(library, { ...this.#options, protocol });
    this.members.set(library, member);
    this.#allMembers.push(member);
  }

  /** Waits until the members have split a round of new records evenly between them. */
  async untilBalanced(): Promise<void> {
    const firstRound = this.#rounds.length + 1;
    const members = [...this.members.values()];
    const isBalanced = (round: readonly string[]): boolean => {
      const shares = members.map(({ values }) => round.filter((value) => values.includes(value)));
      const isEven = shares.every(({ length }) => length === PARTITION_COUNT / members.length);
      return isEven && new Set(shares.flat()).size === PARTITION_COUNT;
    };
    await this.#until(
      () => this.#rounds.slice(firstRound).some(isBalanced),
      "the group is balanced",
    );
  }

  /** Stops the producer, lets the members process everything and leave, and returns all values. */
  async finish(): Promise<{ produced: string[]; processed: string[] }> {
    this.#isStopping = true;
    await this.#producing;
    const produced = this.#rounds.flat().sort();
    const processed = () => this.#allMembers.flatMap(({ values }) => values).sort();
    await this.#until(
      () => new Set(processed()).size === produced.length,
      "every record is processed",
    );
    for (const member of this.members.values()) await member.leave();
    return { produced, processed: processed() };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#allMembers.map((member) => member.kill()));
    await this.#producing.catch(ignore);
  }

  #until(condition: () => boolean, description: string): Promise<void> {
    const members = [...this.members.values()];
    const progress = ({ library, protocol, values }: Member) =>
      `${library} (${protocol}): ${values.slice(-PARTITION_COUNT).join()}`;
    return until(
      () => {
        for (const member of members) member.throwIfFailed();
        return condition();
      },
      description,
      () => Promise.resolve([`${this.#rounds.length} rounds`, ...members.map(progress)].join("\n")),
    );
  }

  async #produce({ brokers }: Cluster): Promise<void> {
    const producer = kafkaClient(...brokers).producer({ idempotent: true });
    await producer.connect();
    while (!this.#isStopping) {
      const round = Array.from(
        { length: PARTITION_COUNT },
        (_, partition) => `${partition}@${this.#rounds.length}`,
      );
      // kafkajs can drop or repeat records when it retries a send to several brokers.
      for (const [partition, value] of round.entries()) {
        await producer.send({ topic: this.#options.group, messages: [{ partition, value }] });
      }
      this.#rounds.push(round);
      await pause(ROUND_INTERVAL_MS);
    }
    await producer.disconnect();
  }
}
