// A model of a service, with its feed and its sinks. It knows what it has done to each input, so a test knows the truth.
import { ScriptedRun } from "../../checks/support/scripted-run.ts";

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
  readonly startSeconds: number;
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
  | { readonly kind: "exit"; readonly seconds: number };

interface Output {
  readonly input: number;
  readonly dueMs: number;
}

const REPEAT_COUNT = 5;
const EXIT_INTERVAL_MS = 10_000;

export class ModelApplication {
  readonly run: ScriptedRun;
  readonly lostIds: string[] = [];
  isFed = false;
  /** Whether a fault keeps it from writing. */
  isCutOff = false;
  readonly #design: Design;
  readonly #sinks: { readonly name: string; readonly written: number[]; queue: Output[] }[];
  #inputCount = 0;
  #pause: Part & { readonly endMs: number } = { partition: null, sink: null, endMs: 0 };
  #exitsUntilMs = 0;
  #isRejecting = false;
  #sinkError: string | null = null;
  /** When the start in progress ends, or null if the process is up. */
  #upMs: number | null = null;

  constructor(design: Design) {
    this.#design = design;
    this.#sinks = Array.from({ length: design.sinkCount }, (_, index) => ({
      name: `file:out-${index}`,
      written: [],
      queue: [],
    }));
    this.run = new ScriptedRun({
      source: design.feed === "http" ? { name: "http://localhost/orders", topic: null } : {},
      sinks: this.#sinks.map(({ name }) => ({ name, topic: null, isAlternative: false })),
    });
  }

  start(seconds = this.#design.startSeconds): void {
    this.run.append({ kind: "process-start", process: "application" });
    this.#upMs = this.run.nowMs + seconds * 1_000;
  }

  /** A restart by the run. It ends a pause, and loses nothing. */
  restart(): void {
    this.#releaseStranded();
    this.run.append({ kind: "process-exit", process: "application" });
    this.#pause = { ...this.#pause, endMs: 0 };
    this.#isRejecting = false;
    this.start();
  }

  react(reaction: Reaction): void {
    // An exit interrupts a start in progress, and the other reactions follow it.
    const beginMs = reaction.kind === "exit" ? this.run.nowMs : (this.#upMs ?? this.run.nowMs);
    const endMs = beginMs + ("seconds" in reaction ? reaction.seconds * 1_000 : 0);
    const dueMs = reaction.kind === "strand" ? Infinity : endMs;
    const id = this.#accept(["delay", "strand"].includes(reaction.kind) ? dueMs : 0);
    this.#apply(reaction, id, endMs);
  }

  #apply(reaction: Reaction, id: string, endMs: number): void {
    if (reaction.kind === "pause") this.#pause = { ...reaction, endMs };
    else if (reaction.kind === "exit") this.#exitUntil(endMs);
    else if (reaction.kind === "reject") this.#isRejecting = true;
    else if (reaction.kind === "hide") this.#sinkError = "The query failed.";
    else if (reaction.kind === "repeat")
      for (const { written } of this.#sinks) written.push(...written.slice(-REPEAT_COUNT));
    else if (reaction.kind === "lose") this.#loseLast(id, reaction.sink);
  }

  /** Does the work of one second. */
  tick(): void {
    const [{ run }, { feed, batchSize }] = [this, this.#design];
    if (run.nowMs < this.#exitsUntilMs && run.nowMs % EXIT_INTERVAL_MS === 0)
      this.#exitUntil(this.#exitsUntilMs);
    if (this.#upMs !== null && run.nowMs >= this.#upMs) {
      this.#upMs = null;
      run.send(feed === "topic" ? "Fetch" : "Produce");
    }
    if (this.isFed && this.#acceptsInput) this.#accept(0);
    this.#write(batchSize);
    if (feed === "topic") this.#commit();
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

  get #acceptsInput(): boolean {
    return this.#design.feed === "topic" || (this.#upMs === null && !this.#isRejecting);
  }

  #releaseStranded(): void {
    for (const sink of this.#sinks)
      sink.queue = sink.queue.map((each) => (each.dueMs < Infinity ? each : { ...each, dueMs: 0 }));
  }

  #loseLast(id: string, choice: Part["sink"]): void {
    this.lostIds.push(id);
    for (const [sink, { queue }] of this.#sinks.entries())
      if (selects(choice, sink, this.#sinks.length)) queue.pop();
  }

  #exitUntil(endMs: number): void {
    this.#exitsUntilMs = endMs;
    this.run.append({ kind: "process-exit", process: "application", ownCode: 1 });
    this.start((endMs - this.run.nowMs) / 1_000);
  }

  /** The inputs go to the partitions in rotation. Returns the id. */
  #accept(dueMs: number): string {
    const [input, { feed, partitionCount }] = [this.#inputCount++, this.#design];
    const [id, partition] = [`order-${input}`, input % partitionCount];
    const offset = feed === "topic" ? Math.floor(input / partitionCount) : undefined;
    this.run.append({ kind: "input", id, partition, offset, latencyMs: 0 });
    for (const { queue } of this.#sinks) queue.push({ input, dueMs });
    return id;
  }

  #write(minCount: number): void {
    for (const [index, sink] of this.#sinks.entries()) {
      const ready = sink.queue.filter((output) => this.#isReady(output, index));
      const arrived = ready.length < minCount ? [] : ready.map(({ input }) => input);
      if (arrived.length > 0) sink.queue = sink.queue.filter((each) => !ready.includes(each));
      const arrivalCount = sink.written.push(...arrived);
      const error = this.#sinkError;
      const seen = error === null ? { arrived, arrivalCount } : { arrived: [], arrivalCount: 0 };
      this.run.append({ kind: "sink-read", sink: sink.name, ...seen, error });
    }
  }

  #isReady({ input, dueMs }: Output, sink: number): boolean {
    const [{ nowMs }, { feed, partitionCount, sinkCount }] = [this.run, this.#design];
    const isPaused =
      nowMs < this.#pause.endMs &&
      selects(this.#pause.sink, sink, sinkCount) &&
      (feed === "http" || selects(this.#pause.partition, input, partitionCount));
    return this.#upMs === null && !this.isCutOff && !isPaused && nowMs >= dueMs;
  }

  #commit(): void {
    const { partitionCount, commitsEarly } = this.#design;
    const offsets = Array.from({ length: partitionCount }, (_, partition) => {
      const unwritten = this.#sinks.flatMap(
        ({ queue }) => queue.find(({ input }) => input % partitionCount === partition)?.input ?? [],
      );
      const next = Math.min(this.#inputCount, ...(commitsEarly ? [] : unwritten));
      return { topic: "orders", partition, offset: Math.ceil((next - partition) / partitionCount) };
    });
    const committed = offsets.reduce((sum, { offset }) => sum + offset, 0);
    const lag = { committed, pending: this.#inputCount - committed, offsets };
    this.run.append({ kind: "group-lag", group: "billing", startMs: this.run.nowMs, ...lag });
  }
}

function selects(choice: number | null, index: number, count: number): boolean {
  return choice === null || choice % count === index % count;
}
