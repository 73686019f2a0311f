// Reports the progress of a trial while it runs: its phases, steps, warnings and likely findings.
import type { Saved } from "../../application/delivery/common/saved.ts";
import { type LikelyFinding, LikelyFindings } from "../../../audit/checks/trial/likely-findings.ts";
import { Steps } from "../../../audit/checks/verdict/steps.ts";
import type { RunViews } from "../../../audit/checks/trial/views.ts";
import type { RunPhase } from "../../../audit/report/model/reporter.ts";
import { describeStep } from "../../../audit/report/summary/steps.ts";
import type { Finding } from "../../../audit/report/model/types.ts";
import { errorsIn, groupFindings } from "../../../audit/report/summary/verdict.ts";
import { withCount } from "../../../audit/report/findings/warnings.ts";
import type { EventSink, TimelineWriter } from "../../../timeline/writer.ts";
import { Forecast } from "./forecast.ts";
import type { OutputLog } from "./output-log.ts";
import { FaultPhase } from "../phases/faults.ts";
import type { Reporters } from "./reporters.ts";
import { redactReport } from "../secrets/redacted.ts";
import type { Redactor } from "../secrets/secrets.ts";
import { startAtEndWarningOf } from "./start-at-end.ts";
import type { TrialCluster } from "./trial-cluster.ts";

const MAX_WARNING_COUNT = 100;

/** Tells a trial's progress to its timeline and its reporters. */
export class Announcer {
  phase: RunPhase = "starting";
  readonly reporters: Reporters;
  readonly #warningCounts = new Map<string, number>();
  readonly #timeline: EventSink;
  #lastSuspicion = Promise.resolve();

  constructor(timeline: EventSink, reporters: Reporters) {
    this.#timeline = timeline;
    this.reporters = reporters;
  }

  /** The distinct warnings so far, each with its count. */
  get warnings(): string[] {
    return Array.from(this.#warningCounts, ([sentence, count]) => withCount(sentence, count));
  }

  enter(phase: RunPhase): void {
    this.phase = phase;
    this.#timeline.append({ kind: "phase", phase });
    this.reporters.emit((each) => each.onPhase?.(phase));
  }

  /** Reports each likely finding in order, once `explain` has settled. The final report makes a later one needless. */
  suspect(
    finding: LikelyFinding | null,
    explain: (finding: LikelyFinding) => Promise<Finding | undefined>,
  ): void {
    if (!this.reporters.has("onLikelyFinding")) return;
    const isOver = (): boolean => ["stopping", "auditing", "finished"].includes(this.phase);
    this.#lastSuspicion = this.#lastSuspicion.then(async () => {
      if (isOver()) return;
      // A fault can make the audit fail. The finding is worth knowing even without its cause.
      const audited = finding === null ? undefined : await explain(finding).catch(() => undefined);
      if (!isOver()) this.reporters.emit((each) => each.onLikelyFinding?.(finding, audited));
    });
  }

  notify(sentence: string): void {
    const count = this.#warningCounts.get(sentence) ?? 0;
    if (count > 0 || this.#warningCounts.size < MAX_WARNING_COUNT)
      this.#warningCounts.set(sentence, count + 1);
    this.reporters.emit((each) => each.onWarning?.(sentence));
  }
}

/** The destinations of a trial's events. */
export interface TrialOutputs {
  readonly timeline: Pick<TimelineWriter, "append" | "follow" | "nowMs">;
  readonly views: RunViews;
  readonly announcer: Announcer;
  readonly redactor: Redactor;
  readonly outputLog: OutputLog | undefined;
  readonly saved: Saved;
}

/** Follows the steps, and reports the result of each. */
export function forecastOf(
  { config }: TrialCluster,
  { timeline, announcer, views: { liveness } }: TrialOutputs,
  parts: { readonly faults: FaultPhase; readonly likely: LikelyFindings },
): Forecast {
  const steps = new Steps(liveness, (step) =>
    announcer.reporters.emit((each) => each.onStepResult?.(describeStep(step), forecast.stepCount)),
  );
  const forecast: Forecast = new Forecast(
    { ...parts, steps: timeline.follow(steps), liveness },
    config,
  );
  return forecast;
}

/** Reports the recovery timeout at the first step, and whenever it has grown. */
export function announceTimeout({ timeline, announcer, views: { liveness } }: TrialOutputs): void {
  let announcedMs = 0;
  timeline.follow({
    read({ kind }) {
      if ((kind !== "step-begin" && kind !== "step-end") || liveness.timeoutMs <= announcedMs)
        return;
      announcedMs = liveness.timeoutMs;
      announcer.reporters.emit((each) => each.onRecoveryTimeout?.(announcedMs));
    },
  });
}

/** Warns right after the baseline, because the step that shows the loss is among the last. */
export function warnOfStartAtEnd(
  cluster: TrialCluster,
  { timeline, announcer, views }: TrialOutputs,
): void {
  timeline.follow({
    read(event) {
      if (event.kind !== "phase" || event.phase !== "faults") return;
      const lines = startAtEndWarningOf(cluster, views.deliveries.source?.topic);
      if (lines.length > 0) announcer.notify(lines.map((line) => line.trim()).join(" "));
    },
  });
}

export function likelyFindingsOf(
  { config, owned }: TrialCluster,
  { timeline, announcer, views, redactor }: TrialOutputs,
): LikelyFindings {
  const explain = async ({ kind, awaited }: LikelyFinding): Promise<Finding | undefined> => {
    const audit = await owned.auditSoFar(config.audit, awaited?.inputs ?? []);
    // A log that could not be copied would look like a loss by the cluster.
    if (audit.doubts.some(({ code }) => code === "incomplete-evidence")) return undefined;
    // This audit also lacks a duplicate that only the last read of a sink explains.
    const errors = errorsIn(redactReport(audit, redactor.redactSaved));
    return groupFindings(errors.filter((each) => each.kind === kind))[0]?.findings[0];
  };
  return timeline.follow(
    new LikelyFindings(views, config.audit, (finding) => announcer.suspect(finding, explain)),
  );
}
