import type { AuditOptions } from "../../../../../src/audit/checks/results/types.ts";
import type { AuditReport } from "../../../../../src/audit/report/model/types.ts";
import type {
  DescriptionEvent,
  InputVariant,
  SinkContentsEvent,
} from "../../../../../src/timeline/run-events.ts";
import { Script } from "./script.ts";
import { type RunChanges, ScriptedRun } from "./scripted-run.ts";

type Output = readonly [input: number, content?: number];

/** A run that feeds the topic `orders`, from its baseline on. The ids of its inputs are 101, 102 and so on. */
export class PipelineRun extends ScriptedRun {
  readonly deliveries = this.liveness.deliveries;
  readonly #outputs = new Map<string, Output[]>();
  readonly #nextOffsets: number[] = [];

  /** A sink whose name begins with "or " is an alternative. */
  constructor(
    sinks = ["file:out"],
    source: Partial<DescriptionEvent["source"]> = {},
    changes: RunChanges = {},
  ) {
    const described = sinks.map((text) => {
      const name = text.replace("or ", "");
      return { name, topic: /^topic:(.*)/.exec(name)?.[1] ?? null, isAlternative: name !== text };
    });
    super({ source, sinks: described, recoveryTimeoutMs: 5_000, ...changes }, 1_000);
    for (const { name } of described) this.#outputs.set(name, []);
    this.append({ kind: "phase", phase: "baseline" });
  }

  /** Accepts an input on each of these partitions, and returns their numbers. */
  feed(...partitions: readonly number[]): number[] {
    return partitions.map((partition) => this.feedVariant(undefined, partition));
  }

  feedVariant(variant: InputVariant | undefined, partition: number): number {
    const input = this.deliveries.ids.length;
    const offset = this.#nextOffsets[partition] ?? 0;
    this.#nextOffsets[partition] = offset + 1;
    this.append({ kind: "input", id: String(101 + input), partition, offset, variant });
    return input;
  }

  /** Writes an output with each of these contents for each input, and reads the sink. */
  write(inputs: readonly number[], { sink = "file:out", contents = [0] } = {}): void {
    const outputs = this.#outputs.get(sink)!;
    const arrived: number[] = [];
    for (const input of inputs) {
      for (const content of contents) {
        if (!outputs.some((each) => each[0] === input && each[1] === content)) arrived.push(input);
        outputs.push([input, content]);
      }
    }
    this.append({ kind: "sink-read", sink, arrived, arrivalCount: outputs.length, error: null });
  }

  /** Lets a second pass, and reads every sink. */
  poll(): void {
    this.tick();
    for (const sink of this.#outputs.keys()) this.write([], { sink });
  }

  endBaseline(): void {
    this.poll();
    this.append({ kind: "phase", phase: "faults" });
  }

  /** Ends the run. The final contents of each sink are its outputs, but for `changes`. */
  audit(
    options: AuditOptions = {},
    script = new Script(),
    changes: Partial<SinkContentsEvent> = {},
  ): Promise<AuditReport> {
    // A later input comes through, so that the application has not stalled.
    const last = this.feed(0);
    for (const { name, requiredCount, isAlternative } of this.deliveries.sinks) {
      const contents = Array.from({ length: requiredCount }, (_, index) => index);
      if (!isAlternative && this.deliveries.hasComeThrough)
        this.write(last, { sink: name, contents });
    }
    this.wait("end");
    return this.stopAndAudit(options, script, changes);
  }

  /** Like `audit`, for a run whose waits have ended. */
  stopAndAudit(
    options: AuditOptions = {},
    script = new Script(),
    changes: Partial<SinkContentsEvent> = {},
  ): Promise<AuditReport> {
    this.append({ kind: "phase", phase: "stopping" });
    for (const [sink, outputs] of this.#outputs) {
      this.append({
        kind: "sink-contents",
        sink,
        inputs: outputs.map(([input]) => input),
        partitions: outputs.map(() => 0),
        offsets: [],
        digests: outputs.map(([, content = 0]) => content),
        gaps: [],
        error: null,
        ...changes,
      });
    }
    return script.audit({ ...options, runEvents: this.events });
  }
}
