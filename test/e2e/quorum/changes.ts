import type { Outcome, TopicAdmin } from "./admins.ts";

/** The changes that were attempted and acknowledged for one topic. Topic names are never reused. */
export interface TopicHistory {
  /** Whether the creation was acknowledged. If not, the topic may still exist. */
  isCreated: boolean;
  /** The topic id, if the response included it. */
  topicId: string | null;
  isDeleted: boolean;
  /** Whether a deletion was attempted. Unless it was acknowledged, the topic may exist or not. */
  isDeleteAttempted: boolean;
  /** The last acknowledged retention.ms. */
  retentionMs: string | null;
  /** Values sent since then without a response. */
  readonly maybeRetentionMs: Set<string>;
}

/** Drives several admin clients and records the responses that they receive. */
export class Changes {
  readonly topics = new Map<string, TopicHistory>();
  /** The arrival time of each response. */
  readonly respondedAtMs: number[] = [];
  /** Topics whose creation must be rejected. */
  readonly rejected = new Set<string>();
  readonly unknown: string[] = [];
  /** Responses that violate expectations. */
  readonly wrong: string[] = [];
  #isOver = false;
  readonly #workers: Promise<void>[] = [];
  #waiting: { readonly count: number; readonly resolve: () => void }[] = [];

  /** Starts a worker that makes changes through `admin`, one at a time, until `end()`. */
  begin(name: string, admin: TopicAdmin): void {
    this.#workers.push(this.#work(name, admin));
  }

  /** Resolves after `count` more responses. */
  async waitForResponses(count: number): Promise<void> {
    const target = this.respondedAtMs.length + count;
    await Promise.race([
      new Promise<void>((resolve) => this.#waiting.push({ count: target, resolve })),
      // Reject if a worker fails.
      Promise.all(this.#workers),
    ]);
  }

  /** Stops the workers after they finish their current topic. */
  async end(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#workers);
  }

  async #work(name: string, admin: TopicAdmin): Promise<void> {
    for (let n = 0; !this.#isOver; n += 1) {
      const topic = `${name}-${n}`;
      const { isCreated } = await this.#create(admin, topic);
      await this.#setRetention(admin, topic, String(3_600_000 + n));
      if (n % 4 === 0 && isCreated) await this.#createAgain(admin, topic);
      if (n % 4 === 1) await this.#sendInvalidChanges(admin, topic);
      // Keep one topic in four until the end.
      if (n % 4 !== 0) await this.#remove(admin, topic);
      else await this.#setRetention(admin, topic, String(7_200_000 + n));
    }
    await admin.close();
  }

  async #create(admin: TopicAdmin, topic: string): Promise<TopicHistory> {
    const history: TopicHistory = {
      isCreated: false,
      isDeleted: false,
      isDeleteAttempted: false,
      topicId: null,
      retentionMs: null,
      maybeRetentionMs: new Set(),
    };
    this.topics.set(topic, history);
    const outcome = this.#note(`create ${topic}`, await admin.create(topic, 1), [
      "TOPIC_ALREADY_EXISTS",
    ]);
    // TOPIC_ALREADY_EXISTS means that an earlier try succeeded and its response was lost.
    if (outcome.kind !== "unknown") history.isCreated = true;
    if (outcome.kind === "done") history.topicId = outcome.topicId;
    return history;
  }

  async #createAgain(admin: TopicAdmin, topic: string): Promise<void> {
    const outcome = this.#note(`create ${topic} again`, await admin.create(topic, 1), [
      "TOPIC_ALREADY_EXISTS",
    ]);
    if (outcome.kind === "done") this.wrong.push(`${topic} was created twice`);
  }

  async #setRetention(admin: TopicAdmin, topic: string, retentionMs: string): Promise<void> {
    const history = this.topics.get(topic)!;
    history.maybeRetentionMs.add(retentionMs);
    const expected = history.isCreated ? [] : ["UNKNOWN_TOPIC_OR_PARTITION"];
    const change = await admin.setRetention(topic, retentionMs);
    const outcome = this.#note(`retention.ms of ${topic}`, change, expected);
    if (outcome.kind !== "done") return;
    history.retentionMs = retentionMs;
    history.maybeRetentionMs.clear();
  }

  async #remove(admin: TopicAdmin, topic: string): Promise<void> {
    const history = this.topics.get(topic)!;
    history.isDeleteAttempted = true;
    // The topic is already gone if an earlier try succeeded and its response was lost.
    const expected = ["UNKNOWN_TOPIC_OR_PARTITION"];
    const outcome = this.#note(`delete ${topic}`, await admin.remove(topic), expected);
    if (outcome.kind !== "unknown") history.isDeleted = true;
  }

  /**
   * Sends changes that must be rejected: a topic without partitions and an invalid config value.
   */
  async #sendInvalidChanges(admin: TopicAdmin, topic: string): Promise<void> {
    const rejected = `${topic}-rejected`;
    this.rejected.add(rejected);
    const created = await admin.create(rejected, 0);
    if (this.#note(`create ${rejected}`, created, ["INVALID_PARTITIONS"]).kind === "done") {
      this.wrong.push(`${rejected} was created`);
    }
    const changed = await admin.setRetention(topic, "-5");
    if (this.#note(`-5 for ${topic}`, changed, ["INVALID_CONFIG"]).kind === "done") {
      this.wrong.push(`${topic} accepted an invalid retention.ms`);
    }
  }

  #note(description: string, outcome: Outcome, expected: readonly string[]): Outcome {
    if (outcome.kind === "unknown") {
      this.unknown.push(`${description}: ${outcome.error}`);
      return outcome;
    }
    if (outcome.kind === "rejected" && !expected.includes(outcome.error)) {
      this.wrong.push(`${description}: ${outcome.error}`);
    }
    this.respondedAtMs.push(performance.now());
    const count = this.respondedAtMs.length;
    for (const each of this.#waiting) if (each.count <= count) each.resolve();
    this.#waiting = this.#waiting.filter((each) => each.count > count);
    return outcome;
  }
}
