// Reads the truth of a run while its cluster is still up, and compares the report with it.
import { appendFileSync, writeFileSync } from "node:fs";
import type { Reporter, RunPhase, RunProgress } from "../../../src/audit/report/model/reporter.ts";
import type { FindingKind, RunOptions, RunReport } from "../../../src/index.ts";
import { holdfast } from "./library.ts";
import { LineStore } from "./line-store.ts";
import { type GroupOffsets, startReading, startReadingOffsets } from "./topic-reader.ts";
import {
  type Harm,
  hasHarm,
  type Observed,
  type StoredRecord,
  type Truth,
  truthOf,
  type TruthSources,
} from "./truth.ts";

/** The harm that must be true if a report has an error of this kind. */
const CLAIMS: Readonly<Record<FindingKind, Harm>> = {
  missing: "missing",
  "wrong-output": "missing",
  stalled: "stalled",
  blocked: "blocked",
  lost: "missing",
  "read-then-lost": "missing",
  skipped: "missing",
  abandoned: "missing",
  duplicated: "duplicated",
  reordered: "reordered",
  "aborted-read": "aborted",
  "hanging-transaction": "missing",
  overloaded: "stalled",
};

/** How many characters of earlier output the pattern `blocked` may span. */
const TAIL_LENGTH = 4_000;
/** The time between two samples of a file or a query. */
const SAMPLE_INTERVAL_MS = 5_000;

/** A run's report, and how it compares with the truth. */
export interface CheckedRun {
  readonly report: RunReport;
  /** Null if the stores could not be read. */
  readonly truth: Truth | null;
  /** The harms that the report's errors claim and the truth shows. */
  readonly confirmed: readonly Harm[];
  /** The harms that the report's errors claim and the truth does not show. */
  readonly unconfirmed: readonly Harm[];
}

/** Runs an application once, and compares the report with the truth. */
export async function runChecked(
  sources: TruthSources,
  logFile: string,
  options: RunOptions,
): Promise<CheckedRun> {
  let result: CheckedRun | undefined;
  const reporter = new TruthReporter(sources, logFile, (checked) => (result = checked));
  // The truth is read from one cluster.
  await holdfast().run({ ...options, jobs: 1, reporters: [reporter] });
  return result!;
}

export function checkReport(report: RunReport, truth: Truth | null): CheckedRun {
  const errors = report.findings.filter(({ severity }) => severity === "error");
  const claimed = [...new Set(errors.map(({ kind }) => CLAIMS[kind]))];
  const confirmed = claimed.filter((harm) => truth !== null && hasHarm(truth, harm));
  const unconfirmed = claimed.filter((harm) => !confirmed.includes(harm));
  return { report, truth, confirmed, unconfirmed };
}

/** Records the truth of one run, and writes the application's output and the run's events to `logFile`. */
export class TruthReporter implements Reporter {
  readonly #sources: TruthSources;
  readonly #logFile: string;
  readonly #onResult: (result: CheckedRun) => void;
  readonly #lines: { text: string; timeMs: number }[] = [];
  readonly #lineStores: ReadonlyMap<string, LineStore>;
  #sampler: NodeJS.Timeout | undefined;
  #partialLine = "";
  #tail = "";
  #isBlocked = false;
  #bootstrapServers = "";
  #firstStepMs: number | undefined;
  #lastWaitMs: number | undefined;
  #endMs: number | undefined;
  #reads: (() => StoredRecord[])[] = [];
  #readOffsets: (() => GroupOffsets) | undefined;
  #stores: Omit<Observed, "faults"> | undefined;

  constructor(sources: TruthSources, logFile: string, onResult: (result: CheckedRun) => void) {
    this.#sources = sources;
    this.#logFile = logFile;
    this.#onResult = onResult;
    const stores = [sources.inputs, ...sources.outputs].filter((each) =>
      /^(file|exec):/.test(each),
    );
    this.#lineStores = new Map(stores.map((store) => [store, new LineStore(store)]));
  }

  onBegin({ bootstrapServers }: { readonly bootstrapServers: string }): void {
    this.#bootstrapServers = bootstrapServers;
    writeFileSync(this.#logFile, "");
  }

  onOutput(text: string, stream: "stdout" | "stderr"): void {
    appendFileSync(this.#logFile, text);
    const { blocked } = this.#sources;
    if (blocked !== undefined && !this.#isBlocked) {
      this.#tail = this.#tail.slice(-TAIL_LENGTH) + text;
      this.#isBlocked = new RegExp(blocked).test(this.#tail);
    }
    if (stream !== "stdout") return;
    const lines = (this.#partialLine + text).split("\n");
    this.#partialLine = lines.pop()!;
    // With several instances, each line starts with the name of its instance.
    for (const line of lines)
      this.#lines.push({ text: line.replace(/^\S+ +\| /, ""), timeMs: Date.now() });
  }

  onNextSteps(names: readonly string[]): void {
    this.#firstStepMs ??= Date.now();
    this.#log(`Next steps: ${names.join(", ")}`);
  }

  onPhase(phase: RunPhase): void {
    this.#log(`Phase ${phase}`);
    if (phase === "baseline")
      this.#sampler ??= setInterval(() => {
        for (const store of this.#lineStores.values()) void store.sample();
      }, SAMPLE_INTERVAL_MS).unref();
    if (phase === "stopping") this.#endMs ??= Date.now();
    if (phase === "auditing") {
      const { inputs, outputs } = this.#sources;
      this.#reads = [inputs, ...outputs].map((store) => this.#startReading(store));
      if (inputs.startsWith("topic:"))
        this.#readOffsets = startReadingOffsets(
          this.#bootstrapServers,
          inputs.slice("topic:".length),
        );
    }
    if (phase === "finished") this.#finishReading();
  }

  /** The last wait ends the faults, so it has begun after the last progress report of that phase with another subject. */
  onProgress({ phase, waitingFor }: RunProgress): void {
    if (phase === "faults" && waitingFor?.startsWith("all input so far") !== true)
      this.#lastWaitMs = Date.now();
  }

  onEnd(report: RunReport): void {
    const truth = this.#truthUnder(report.timeline.faults);
    this.#log(`The verdict is ${report.verdict}. The truth is ${JSON.stringify(truth)}`);
    this.#onResult(checkReport(report, truth));
  }

  #startReading(store: string): () => StoredRecord[] {
    const name = store.slice(store.indexOf(":") + 1);
    if (store.startsWith("topic:")) return startReading(this.#bootstrapServers, name);
    const lineStore = this.#lineStores.get(store);
    if (lineStore !== undefined) return () => lineStore.read();
    const pattern = new RegExp(name);
    return () =>
      this.#lines.flatMap(({ text, timeMs }) => {
        const value = pattern.exec(text)?.at(-1);
        return value === undefined ? [] : { partition: 0, timeMs, key: null, value };
      });
  }

  #finishReading(): void {
    clearInterval(this.#sampler);
    try {
      const [inputs, ...outputs] = this.#reads.map((finish) => finish());
      if (inputs === undefined) throw new Error("The run ended before its audit.");
      const endMs = this.#endMs ?? Date.now();
      const firstStepMs = this.#firstStepMs ?? endMs;
      const lastWaitMs = this.#lastWaitMs ?? endMs;
      const offsets = this.#readOffsets?.() ?? { commits: [], shareGroups: [] };
      this.#stores = { inputs, outputs, ...offsets, firstStepMs, lastWaitMs, endMs };
    } catch (error) {
      this.#log(`The truth is unknown. ${String(error)}`);
    }
  }

  #truthUnder(faults: Observed["faults"]): Truth | null {
    if (this.#stores === undefined) return null;
    const observed = { ...this.#stores, faults };
    // This is the place to look when a report and the truth disagree.
    writeFileSync(`${this.#logFile}.stores.json`, JSON.stringify(observed));
    return { ...truthOf(this.#sources, observed), ...(this.#isBlocked && { isBlocked: true }) };
  }

  #log(sentence: string): void {
    appendFileSync(this.#logFile, `### ${new Date().toISOString()} ${sentence}\n`);
  }
}
