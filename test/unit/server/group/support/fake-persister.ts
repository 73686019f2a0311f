import { type ErrorName, KafkaError } from "../../../../../src/protocol/errors/kafka-error.ts";
import type {
  SharePartitionKey,
  ShareStateSummary,
} from "../../../../../src/server/share/contract.ts";

const NO_STATE = { stateEpoch: 0, leaderEpoch: 0, startOffset: -1, deliveryCompleteCount: -1 };

/** The share coordinator as the group coordinator sees it. Tests can delay and fail its calls. */
export class FakePersister {
  /** The state of each share partition, by a name such as "group:topic-0". */
  readonly states = new Map<string, ShareStateSummary>();
  /** The error for the calls of a share partition, by name. */
  readonly errors = new Map<string, ErrorName>();
  /** While this is set, each call waits until its entry in `held` is called. */
  isHolding = false;
  readonly held: (() => void)[] = [];
  callCount = 0;

  async initialize(key: SharePartitionKey, state: { stateEpoch: number; startOffset: number }) {
    const name = await this.#arrive(key);
    const storedEpoch = this.states.get(name)?.stateEpoch ?? -1;
    if (state.stateEpoch < storedEpoch) throw new KafkaError("FENCED_STATE_EPOCH");
    const deliveryCompleteCount = state.startOffset === -1 ? -1 : 0;
    this.states.set(name, { leaderEpoch: 0, deliveryCompleteCount, ...state });
  }

  async delete(key: SharePartitionKey): Promise<void> {
    this.states.delete(await this.#arrive(key));
  }

  async readSummary(key: SharePartitionKey): Promise<ShareStateSummary> {
    return this.states.get(await this.#arrive(key)) ?? NO_STATE;
  }

  release(): void {
    this.isHolding = false;
    for (const resume of this.held.splice(0)) resume();
  }

  /** Returns the start offsets by name. */
  startOffsets(): Record<string, number> {
    return Object.fromEntries(
      Array.from(this.states, ([name, state]) => [name, state.startOffset]),
    );
  }

  async #arrive({ groupId, topicId, partitionIndex }: SharePartitionKey): Promise<string> {
    this.callCount += 1;
    if (this.isHolding) await new Promise<void>((resolve) => void this.held.push(resolve));
    const name = `${groupId}:${topicId.replace(/A+$/, "")}-${partitionIndex}`;
    const error = this.errors.get(name);
    if (error !== undefined) throw new KafkaError(error);
    return name;
  }
}
