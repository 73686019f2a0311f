// Says early what is wrong while the first inputs do not come through. The run waits on, because the application may
// only be slow to start, and no hint has an effect on the verdict. A doubt that the baseline has raised is shown early too.
import type { RunViews } from "../../../audit/checks/trial/views.ts";
import { describeDoubt } from "../../../audit/report/findings/doubts.ts";
import { formatList } from "../../../audit/report/text/grammar.ts";
import type { RequestEvent, RunEvent } from "../../../timeline/run-events.ts";
import type { EventReader } from "../../../timeline/writer.ts";

/** How long a problem must last to be shown. Most are normal for a moment while an application starts. */
const GRACE_MS = 3_000;
const LOGIN_ERRORS = ["SASL_AUTHENTICATION_FAILED", "UNSUPPORTED_SASL_MECHANISM"];

/** Shows the signs of a wrong topic or password during the baseline, each kind once. */
export class StartHints implements EventReader {
  readonly #views: Pick<RunViews, "deliveries" | "traffic">;
  readonly #show: (sentence: string) => void;
  /** The topics that the application has named in any request. */
  readonly #namedTopics = new Set<string>();
  /** By kind of problem, since when it has lasted. */
  readonly #sinceMs = new Map<string, number>();
  readonly #shown = new Set<string>();

  /** `views` must read each event before this does. */
  constructor(views: Pick<RunViews, "deliveries" | "traffic">, show: (sentence: string) => void) {
    this.#views = views;
    this.#show = show;
  }

  read(event: RunEvent): void {
    if (event.kind === "phase") this.#showBaselineDoubts();
    const { isInBaseline, hasComeThrough } = this.#views.deliveries;
    if (!isInBaseline || hasComeThrough) return;
    if (event.kind === "request") this.#readRequest(event);
    const problems = {
      feed: this.#feedProblem(),
      input: this.#inputProblem(),
      output: this.#outputProblem(),
      sink: this.#sinkProblem(),
    };
    for (const [kind, sentence] of Object.entries(problems)) {
      const sinceMs = this.#sinceMs.get(kind) ?? event.timeMs;
      if (sentence === null) this.#sinceMs.delete(kind);
      else if (event.timeMs - sinceMs < GRACE_MS) this.#sinceMs.set(kind, sinceMs);
      else this.#showOnce(kind, sentence);
    }
  }

  /** The run cannot pass with such a doubt, so the user may prefer to stop it now. */
  #showBaselineDoubts(): void {
    const { deliveries } = this.#views;
    for (const sink of deliveries.expectedSinks) {
      const doubt = deliveries.baselineDoubtOf(sink);
      if (doubt === undefined) continue;
      const { reason, remedy } = describeDoubt(doubt);
      this.#showOnce(sink.name, `This run cannot pass. ${reason} ${remedy}`);
    }
  }

  #readRequest({ request: { topics, errors, fault } }: RequestEvent): void {
    for (const { topic } of topics) this.#namedTopics.add(topic);
    const error = errors?.find((each) => LOGIN_ERRORS.includes(each));
    if (error === undefined || fault !== null) return;
    this.#showOnce(
      "login",
      `The brokers rejected the application's login with ${error}. Take the mechanism, user and password from the KAFKA_* variables or HOLDFAST_CLIENT_PROPERTIES.`,
    );
  }

  #feedProblem(): string | null {
    const { source, isLockedOut, inputError } = this.#views.deliveries;
    if (source === null || !isLockedOut) return null;
    return `${source.name} rejects the feed's login: ${String(inputError)}. Check the credentials in --feed and --header.`;
  }

  /** A client names the topics of its subscription in Metadata long before it has joined its group and fetches. */
  #inputProblem(): string | null {
    const topic = this.#views.deliveries.source?.topic ?? null;
    if (topic === null || this.#namedTopics.size === 0 || this.#namedTopics.has(topic)) return null;
    return `So far, the application has not asked for the topic ${topic}, only for ${formatList([...this.#namedTopics])}. If it is not still starting, correct --feed.`;
  }

  #outputProblem(): string | null {
    const { deliveries, traffic } = this.#views;
    const written = traffic.writtenTopics;
    const unwritten = deliveries.expectedSinks.flatMap(({ topic }) =>
      topic === null || written.has(topic) ? [] : topic,
    );
    if (written.size === 0 || unwritten.length === 0) return null;
    return `So far, the application has not written to the topic ${formatList(unwritten)}, only to ${formatList([...written])}. If that output does not come later, correct --expect.`;
  }

  #sinkProblem(): string | null {
    const { sinkError } = this.#views.deliveries;
    if (sinkError === null) return null;
    return `${sinkError} If that does not end when the application has started, correct --expect.`;
  }

  #showOnce(kind: string, sentence: string): void {
    if (!this.#shown.has(kind)) this.#show(sentence);
    this.#shown.add(kind);
  }
}
