// A model of a service, with its feed and its sinks. It knows what it has done to each input, so a test knows the truth.
import { ScriptedRun } from "../../../audit/checks/support/scripted-run.ts";
import { ModelGroup } from "./model-group.ts";
import { GROUP, ModelTopic } from "./model-topic.ts";

export interface Design {
  readonly feed: "topic" | "http";
  /** The partitions of a topic, or the connections of an HTTP feed, which all lead to one queue. */
  readonly partitionCount: number;
  readonly sinkCount: number;
  /** It writes to a sink only when it has this many outputs, or when it is stopped. */
  readonly batchSize: number;
  /** Set if it writes nothing when it is stopped, as with an open window. */
  readonly keepsLastBatch?: boolean;
  /** Whether it commits an input before its outputs are written, as with an outbox or a retry topic. */
  readonly commitsEarly: boolean;
  /** Set if it never commits, because it saves its position with its output. */
  readonly keepsOwnOffsets?: boolean;
  /** Set if it has a sink for the option `orExpect`. */
  readonly hasDeadLetters?: boolean;
  /** Default: 1. */
  readonly instanceCount?: 1 | 2;
  readonly startSeconds: number;
  /** Set if the run has an entry of the option `known` for another loss, so that it cannot tell when it has failed. */
  readonly hasKnownLoss?: boolean;
}

/** A part of the application. Null means all, and the numbers wrap around. */
export interface Part {
  readonly partition: number | null;
  readonly sink: number | null;
}

/** The application's reaction to the end of a fault. */
export type Reaction =
  | { readonly kind: "none" }
  /** It writes its last outputs again. */
  | { readonly kind: "repeat" }
  /** It accepts no input until it is restarted. */
  | { readonly kind: "reject" }
  /** Every read of its sinks fails, except the one after it has stopped. */
  | { readonly kind: "hide" }
  /** It drops one input. */
  | { readonly kind: "lose"; readonly sink: Part["sink"] }
  /** It retries one input later, and goes on with the others. */
  | { readonly kind: "delay"; readonly seconds: number }
  /** It goes on without one input, and writes that only when it is stopped. */
  | { readonly kind: "strand" }
  /** A part of it writes nothing for that time, or until it is restarted. */
  | ({ readonly kind: "pause"; readonly seconds: number } & Part)
  /** It exits by itself after each start, for that time. */
  | { readonly kind: "exit"; readonly seconds: number }
  /** New input becomes dead letters for that time, or until it is restarted. Without a sink for those, it pauses. */
  | { readonly kind: "divert"; readonly seconds: number }
  /** An instance lives on outside of its group for that time, or until it is restarted. */
  | { readonly kind: "leave"; readonly seconds: number; readonly isSilent: boolean }
  /** It gets an invalid input amid ordinary ones. */
  | { readonly kind: "invalid"; readonly handling: Handling };

/** The application's reaction to an invalid input. */
export type Handling =
  /** It goes on, with a dead letter if it has a sink for those. */
  | "skip"
  /** It stops on that partition, or keeps exiting, until its group is moved past the input. */
  | "stop"
  | "exit"
  /** It drops the rest of that batch, or all later input of the partition until it is restarted. */
  | "drop-batch"
  | "drop-all";

/** The outcome of the ordinary inputs, computed from the model's own state without any code of the checks. */
export interface Truth {
  accepted: number;
  arrived: number;
  deadLettered: number;
  /** The inputs that are absent, and that the group would get again. */
  uncommitted: number;
  /** The other absent inputs, divided into those that the application has dropped and those that it still holds. */
  dropped: number;
  held: number;
}

interface Input {
  readonly id: string;
  /** Its partition in a topic. The connections of an HTTP feed all lead to queue 0. */
  readonly queue: number;
  readonly offset: number;
  readonly isInvalid: boolean;
}

interface Output {
  readonly input: number;
  readonly dueMs: number;
}

interface Sink {
  readonly name: string;
  readonly written: number[];
  queue: Output[];
}

const DEAD_LETTERS = "file:dead";
const REPEAT_COUNT = 5;
const EXIT_INTERVAL_MS = 10_000;
/** The ordinary inputs on either side of an invalid one. */
const NEIGHBOUR_COUNT = 2;
const FIRST_ID = 5e13;
const OTHER_LOSS = { principle: "acks-all", after: ["kafka"], reason: "Rare." };

export class ModelApplication {
  readonly run: ScriptedRun;
  /** It stays empty if the feed is no topic. */
  readonly topic: ModelTopic;
  readonly lostIds: string[] = [];
  /** Whether it has got into a state that only a restart would end. */
  hasNeededRestart = false;
  isFed = false;
  /** Whether a fault keeps it from writing. */
  isCutOff = false;
  readonly #design: Design;
  readonly #group: ModelGroup;
  readonly #inputs: Input[] = [];
  readonly #expected: readonly Sink[];
  readonly #deadLetters: Sink | undefined;
  #pause: Part & { readonly endMs: number } = { partition: null, sink: null, endMs: 0 };
  #exitsUntilMs = 0;
  #divertsUntilMs = 0;
  /** The invalid input at which it has stopped. */
  #block: { readonly input: number; readonly exits: boolean } | null = null;
  readonly #droppingQueues = new Set<number>();
  #isRejecting = false;
  #sinkError: string | null = null;
  /** When the start in progress ends, or null if the process is up. */
  #upMs: number | null = null;
  #nextPartition = 0;

  constructor(design: Design) {
    const sinkOf = (name: string): Sink => ({ name, written: [], queue: [] });
    this.#design = design;
    this.#expected = Array.from({ length: design.sinkCount }, (_, at) => sinkOf(`file:out-${at}`));
    this.#deadLetters = design.hasDeadLetters === true ? sinkOf(DEAD_LETTERS) : undefined;
    this.run = new ScriptedRun({
      known: design.hasKnownLoss === true ? [OTHER_LOSS] : [],
      source: design.feed === "http" ? { name: "http://localhost/orders", topic: null } : {},
      sinks: this.#sinks.map(({ name }) => ({
        name,
        topic: null,
        isAlternative: name === DEAD_LETTERS,
      })),
    });
    this.topic = new ModelTopic(this.run, design.partitionCount);
    this.#group = new ModelGroup(this.run, design.instanceCount ?? 1);
  }

  get invalidCount(): number {
    return this.#inputs.filter(({ isInvalid }) => isInvalid).length;
  }

  get truth(): Truth {
    const truth = { accepted: 0, arrived: 0, deadLettered: 0, uncommitted: 0, dropped: 0, held: 0 };
    for (const [input, { isInvalid }] of this.#inputs.entries()) {
      if (isInvalid) continue;
      truth.accepted += 1;
      truth[this.#termOf(input)] += 1;
    }
    return truth;
  }

  start(seconds = this.#design.startSeconds): void {
    for (const process of this.#group.processes)
      this.run.append({ kind: "process-start", process });
    this.#upMs = this.run.nowMs + seconds * 1_000;
  }

  /** A restart by the run. It ends a pause, and loses nothing. */
  restart(): void {
    this.#releaseStranded();
    this.#exit();
    this.#pause = { ...this.#pause, endMs: 0 };
    this.#divertsUntilMs = 0;
    this.#droppingQueues.clear();
    this.#isRejecting = false;
    this.start();
  }

  /** Moves its group past an input, as an operator would. Returns whether it has a group to move. */
  skip(input: number): boolean {
    const { queue, offset } = this.#inputs[input]!;
    if (!this.#commits || this.topic.isCommitted(queue, offset)) return false;
    this.topic.moveGroup(queue, offset + 1);
    if (this.#block?.input === input) this.#block = null;
    this.run.append({ kind: "group-moved", input, groups: [GROUP] });
    this.restart();
    return true;
  }

  react(reaction: Reaction): void {
    // An exit interrupts a start in progress, and the other reactions follow it.
    const beginMs = reaction.kind === "exit" ? this.run.nowMs : (this.#upMs ?? this.run.nowMs);
    const endMs = beginMs + ("seconds" in reaction ? reaction.seconds * 1_000 : 0);
    this.hasNeededRestart ||= endMs === Infinity || ["strand", "reject"].includes(reaction.kind);
    if (reaction.kind === "invalid") this.#getInvalid(reaction.handling);
    else if (reaction.kind === "lose") this.#process(this.#accept(), 0, reaction.sink);
    else if (reaction.kind === "delay") this.#process(this.#accept(), endMs);
    else if (reaction.kind === "strand") this.#process(this.#accept(), Infinity);
    else {
      this.#process(this.#accept());
      this.#apply(reaction, endMs);
    }
  }

  #apply(reaction: Reaction, endMs: number): void {
    if (reaction.kind === "pause") this.#pause = { ...reaction, endMs };
    else if (reaction.kind === "exit") this.#exitUntil(endMs);
    else if (reaction.kind === "reject") this.#isRejecting = true;
    else if (reaction.kind === "hide") this.#sinkError = "The query failed.";
    else if (reaction.kind === "leave") this.#group.dropOut(endMs, reaction.isSilent);
    else if (reaction.kind === "divert") this.#divertUntil(endMs);
    else if (reaction.kind === "repeat")
      for (const { written } of this.#expected) written.push(...written.slice(-REPEAT_COUNT));
  }

  /** Whether a start is in progress that will end. */
  get isStarting(): boolean {
    return Number.isFinite(this.#upMs);
  }

  get #isUp(): boolean {
    return this.#upMs === null;
  }

  /** Does the work of one second. */
  tick(): void {
    this.#tickProcesses();
    if (this.isFed && this.#acceptsInput) this.#process(this.#accept());
    if (this.#isUp) this.topic.fetchAll();
    this.#write(this.#design.batchSize);
    if (this.#commits && this.#isUp) this.#commit();
    if (this.#commits) this.topic.measureLag();
  }

  /** Writes the last batch, exits, and has its sinks read for the last time. */
  stop(): void {
    this.#releaseStranded();
    if (this.#design.keepsLastBatch !== true) this.#write(1);
    this.run.append({ kind: "application-exit", status: "exited", code: 0, hasStarted: true });
    for (const { name: sink, written: inputs } of this.#sinks) {
      const zeros = inputs.map(() => 0);
      const outputs = { inputs, partitions: zeros, digests: zeros, offsets: [] };
      this.run.append({ kind: "sink-contents", sink, ...outputs, gaps: [], error: null });
    }
  }

  get #sinks(): Sink[] {
    return this.#expected.concat(this.#deadLetters ?? []);
  }

  get #commits(): boolean {
    return this.#design.feed === "topic" && this.#design.keepsOwnOffsets !== true;
  }

  get #acceptsInput(): boolean {
    return this.#design.feed === "topic" || (this.#isUp && !this.#isRejecting);
  }

  #termOf(input: number): Exclude<keyof Truth, "accepted"> {
    const { id, queue, offset } = this.#inputs[input]!;
    if (this.#expected.every(({ written }) => written.includes(input))) return "arrived";
    if (this.#deadLetters?.written.includes(input) === true) return "deadLettered";
    if (this.#commits && !this.topic.isCommitted(queue, offset)) return "uncommitted";
    return this.lostIds.includes(id) ? "dropped" : "held";
  }

  #tickProcesses(): void {
    const { run } = this;
    if (run.nowMs % EXIT_INTERVAL_MS === 0) {
      if (run.nowMs < this.#exitsUntilMs) this.#exitUntil(this.#exitsUntilMs);
      else if (this.#block?.exits === true) this.#exitUntil(run.nowMs);
    }
    if (this.#upMs === null) this.#group.tick();
    else if (run.nowMs >= this.#upMs) {
      this.#upMs = null;
      this.#group.join();
      for (const process of this.#group.processes)
        run.send(this.#design.feed === "topic" ? "Fetch" : "Produce", { process });
    }
  }

  #releaseStranded(): void {
    for (const sink of this.#sinks)
      sink.queue = sink.queue.map((each) => (each.dueMs < Infinity ? each : { ...each, dueMs: 0 }));
  }

  #divertUntil(endMs: number): void {
    if (this.#deadLetters === undefined) this.#pause = { partition: null, sink: null, endMs };
    else this.#divertsUntilMs = endMs;
  }

  #exit(ownCode?: number): void {
    for (const process of this.#group.processes)
      this.run.append({ kind: "process-exit", process, ownCode });
  }

  #exitUntil(endMs: number): void {
    this.#exitsUntilMs = endMs;
    this.#exit(1);
    this.start((endMs - this.run.nowMs) / 1_000);
  }

  #getInvalid(handling: Handling): void {
    const partition = this.#nextPartition;
    for (let count = 0; count < NEIGHBOUR_COUNT; count += 1) this.#process(this.#accept(partition));
    const input = this.#accept(partition, true);
    if (handling === "skip") this.#deadLetters?.queue.push({ input, dueMs: 0 });
    else if (handling === "drop-all") this.#droppingQueues.add(this.#inputs[input]!.queue);
    else if (handling !== "drop-batch") this.#block ??= { input, exits: handling === "exit" };
    for (let count = 0; count < NEIGHBOUR_COUNT; count += 1)
      this.#process(this.#accept(partition), 0, handling === "drop-batch" ? null : undefined);
  }

  /** The inputs go to the partitions in rotation. Returns the number of the input. */
  #accept(partition = this.#nextPartition, isInvalid = false): number {
    const id = String(FIRST_ID + this.#inputs.length);
    const isTopic = this.#design.feed === "topic";
    const offset = isTopic ? this.topic.append(id, partition) : undefined;
    const variant = isInvalid ? "truncated" : undefined;
    this.#nextPartition = (partition + 1) % this.#design.partitionCount;
    this.run.append({ kind: "input", id, partition, offset, variant, latencyMs: 0 });
    const queue = isTopic ? partition : 0;
    return this.#inputs.push({ id, queue, offset: offset ?? 0, isInvalid }) - 1;
  }

  /** Queues the outputs of an ordinary input, except those for the sinks that `lostIn` selects. */
  #process(input: number, dueMs = 0, lostIn?: Part["sink"]): void {
    const { id, queue } = this.#inputs[input]!;
    const choice = this.#droppingQueues.has(queue) ? null : lostIn;
    if (choice !== undefined) this.lostIds.push(id);
    const isDiverted = choice === undefined && this.run.nowMs < this.#divertsUntilMs;
    if (isDiverted) this.#deadLetters?.queue.push({ input, dueMs });
    for (const [index, sink] of isDiverted ? [] : this.#expected.entries())
      if (choice === undefined || !selects(choice, index, this.#expected.length))
        sink.queue.push({ input, dueMs });
  }

  #write(batchSize: number): void {
    for (const [index, sink] of this.#sinks.entries()) {
      const ready = sink.queue.filter((output) => this.#isReady(output, index));
      const minCount = sink === this.#deadLetters ? 1 : batchSize;
      const arrived = ready.length < minCount ? [] : ready.map(({ input }) => input);
      if (arrived.length > 0) sink.queue = sink.queue.filter((each) => !ready.includes(each));
      const arrivalCount = sink.written.push(...arrived);
      const error = this.#sinkError;
      const seen = error === null ? { arrived, arrivalCount } : { arrived: [], arrivalCount: 0 };
      this.run.append({ kind: "sink-read", sink: sink.name, ...seen, error });
    }
  }

  #isReady({ input, dueMs }: Output, sink: number): boolean {
    const { nowMs } = this.run;
    const { feed, partitionCount, sinkCount } = this.#design;
    const { queue } = this.#inputs[input]!;
    const isPaused =
      nowMs < this.#pause.endMs &&
      selects(this.#pause.sink, sink, sinkCount) &&
      (feed === "http" || selects(this.#pause.partition, queue, partitionCount));
    const isHeld = isPaused || this.#isBlocked(input) || !this.#group.hasOwner(queue);
    return this.#isUp && !this.isCutOff && !isHeld && nowMs >= dueMs;
  }

  /** A crash loop holds up all partitions. */
  #isBlocked(input: number): boolean {
    const block = this.#block;
    if (block === null || input < block.input) return false;
    return block.exits || this.#inputs[input]!.queue === this.#inputs[block.input]!.queue;
  }

  #commit(): void {
    const unwritten = this.#sinks.flatMap(({ queue }) => queue.map(({ input }) => input));
    const open = unwritten
      .filter((input) => !this.#design.commitsEarly || this.#isBlocked(input))
      .concat(this.#block?.input ?? [])
      .map((input) => this.#inputs[input]!);
    for (let partition = 0; partition < this.#design.partitionCount; partition += 1) {
      const offsets = open.flatMap(({ queue, offset }) => (queue === partition ? offset : []));
      if (this.#group.hasOwner(partition)) this.topic.commit(partition, Math.min(...offsets));
    }
  }
}

function selects(choice: number | null, index: number, count: number): boolean {
  return choice === null || choice % count === index % count;
}
