// Applies a redactor to the fields of events and reports that may quote a secret.
import type { AuditReport, Doubt } from "../../../audit/report/model/types.ts";
import type { RunBeginEvent, RunFact } from "../../../timeline/run-events.ts";
import type { TimelineWriter } from "../../../timeline/writer.ts";
import type { Redact, Redactor } from "./secrets.ts";

/** Hides secrets in the sentences of a report, which may quote the key of a record or the name of a topic. */
export function redactReport(report: AuditReport, redact: Redact): AuditReport {
  const quotesOf = ({ quotes }: Pick<Doubt, "quotes">) =>
    quotes && { quotes: quotes.map((each) => ({ ...each, text: redact(each.text) })) };
  const redactDoubt = (doubt: Doubt): Doubt => ({
    ...doubt,
    ...quotesOf(doubt),
    reason: redact(doubt.reason),
    remedy: redact(doubt.remedy),
    ...(doubt.entries && { entries: doubt.entries.map((entry) => redact(entry)) }),
  });
  return {
    ...report,
    doubts: report.doubts.map(redactDoubt),
    risks: report.risks?.map(redactDoubt),
    allowed: report.allowed?.map((entry) => redact(entry)),
    tested: report.tested?.map((entry) => redact(entry)),
    warnings: report.warnings.map((each) => ({ ...each, message: redact(each.message) })),
    findings: report.findings.map(({ message, cause, trace, ...finding }) => ({
      ...finding,
      ...quotesOf(finding),
      message: redact(message),
      cause: redact(cause),
      trace: {
        record: redact(trace.record),
        steps: trace.steps.map((step) => ({ ...step, text: redact(step.text) })),
        outcome: redact(trace.outcome),
      },
    })),
  };
}

/** Returns a view of a timeline that hides the secrets in the errors, commands and URLs that events quote. */
export function redacting(
  timeline: TimelineWriter,
  { redact, redactOutput }: Redactor,
): Pick<TimelineWriter, "append" | "follow" | "nowMs"> {
  const redactSink = distinctly(redact);
  return {
    append(fact) {
      const hasOnlyNames = fact.kind === "run-begin" || fact.kind === "description";
      timeline.append(redactFact(fact, hasOnlyNames ? redact : redactOutput, redactSink));
    },
    follow: (reader) => timeline.follow(reader),
    nowMs: timeline.nowMs,
  };
}

export function redactFact(fact: RunFact, redact: Redact, redactSink = redact): RunFact {
  if (fact.kind === "run-begin") return redactBeginning(fact, redact);
  if (fact.kind === "not-ready") return { ...fact, problem: redact(fact.problem) };
  if (fact.kind === "setup-failed")
    return { ...fact, action: redact(fact.action), error: redact(fact.error) };
  if (fact.kind === "application-exit") return { ...fact, status: redact(fact.status) };
  if (fact.kind === "cluster-health") return { ...fact, problems: fact.problems.map(redact) };
  if (fact.kind === "check-result") return { ...fact, lines: fact.lines.map(redact) };
  if (fact.kind === "description") {
    const sinks = fact.sinks.map((sink) => ({ ...sink, name: redactSink(sink.name) }));
    return { ...fact, source: { ...fact.source, name: redact(fact.source.name) }, sinks };
  }
  return redactError("sink" in fact ? { ...fact, sink: redactSink(fact.sink) } : fact, redact);
}

/** An entry of `known` may name its sink with the password, as `expect` does, or without, as the summary does. */
function redactBeginning(event: RunBeginEvent, redact: Redact): RunBeginEvent {
  const { givenSinks = [], known = [] } = event;
  const shown = givenSinks.map(distinctly(redact));
  const nameOf = (sink: string): string => shown[givenSinks.indexOf(sink)] ?? redact(sink);
  return {
    ...event,
    givenSinks: shown,
    known: known.map(({ sink, ...entry }) => ({
      ...entry,
      sink: typeof sink === "string" ? nameOf(sink) : sink?.map(nameOf),
    })),
  };
}

function redactError(fact: RunFact, redact: Redact): RunFact {
  if (fact.kind === "sink-contents") {
    const gaps = fact.gaps.map((gap) =>
      "line" in gap
        ? { ...gap, line: redact(gap.line), earlierLine: redact(gap.earlierLine) }
        : gap,
    );
    return { ...fact, gaps, error: fact.error && redact(fact.error) };
  }
  if (fact.kind === "input" && fact.response !== undefined)
    return { ...fact, response: redact(fact.response) };
  if (fact.kind === "input" && fact.failure !== undefined)
    return { ...fact, failure: { ...fact.failure, error: redact(fact.failure.error) } };
  return "error" in fact && fact.error !== null ? { ...fact, error: redact(fact.error) } : fact;
}

/** Returns a function that numbers the names that differ only in a secret. The timeline identifies a sink by its name. */
function distinctly(redact: Redact): Redact {
  const originals = new Map<string, string[]>();
  // A name must not change when a part of it is saved later.
  const firstShown = new Map<string, string>();
  return (name) => {
    const shown = firstShown.getOrInsertComputed(name, () => redact(name));
    const names = originals.getOrInsertComputed(shown, () => []);
    if (!names.includes(name)) names.push(name);
    return name === names[0] ? shown : `${shown} (${names.indexOf(name) + 1})`;
  };
}
