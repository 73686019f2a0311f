// Reports a risk while the run goes on, so that the user need not wait for its end to learn that it cannot pass.
import { canBeTested } from "../../../audit/checks/verdict/risks.ts";
import { ignore } from "../../../base/ignore.ts";
import type { RunEvent } from "../../../timeline/run-events.ts";
import { redactReport } from "../secrets/redacted.ts";
import type { TrialOutputs } from "./announcer.ts";
import type { TrialCluster } from "./trial-cluster.ts";

const TOPIC_CHANGES: ReadonlySet<string> = new Set([
  "CreateTopics",
  "AlterConfigs",
  "IncrementalAlterConfigs",
  "AlterPartitionReassignments",
]);
/** The number of signs that get an audit. An application may create topics, or call new servers, for as long as it runs. */
const MAX_SIGN_COUNT = 10;

/** Audits the run so far after each sign of a risk, and reports the new risks. A run without any sign needs no audit. */
export function announceRisks(
  { config, owned }: TrialCluster,
  { timeline, announcer, views, redactor }: TrialOutputs,
): void {
  const { reporters } = announcer;
  if (!reporters.has("onRisk")) return;
  const signs = new Set<string>();
  const announced = new Set<string>();
  let auditedCount = 0;
  let isAuditing = false;
  const audit = async (): Promise<void> => {
    isAuditing = true;
    auditedCount = signs.size;
    const report = await owned.auditSoFar(config.audit, []).finally(() => (isAuditing = false));
    for (const risk of redactReport(report, redactor.redactSaved).risks ?? []) {
      if (canBeTested(risk) || announced.has(risk.remedy)) continue;
      announced.add(risk.remedy);
      if (announcer.phase === "faults") reporters.emit((each) => each.onRisk?.(risk));
    }
  };
  timeline.follow({
    read(event) {
      const sign = signOf(event, views.deliveries.source !== null);
      if (sign !== null && signs.size < MAX_SIGN_COUNT) signs.add(sign);
      // A topic is at risk only once it has been written to, which the baseline waits for. A fault can make the audit fail.
      if (announcer.phase === "faults" && !isAuditing && signs.size > auditedCount)
        audit().catch(ignore);
    },
  });
}

/** Returns a name for an event that may reveal a risk. Only the audit decides whether it does. */
function signOf(event: RunEvent, hasInput: boolean): string | null {
  if (event.kind === "other-server") return event.address;
  // kafkajs can skip a partition only after its leader has changed.
  if (event.kind === "step-end")
    return !hasInput && event.name.includes("leader") ? "leader" : null;
  if (event.kind !== "request") return null;
  const { api, sender, topics, errors } = event.request;
  const isSign = TOPIC_CHANGES.has(api) ? errors !== null : (sender.acks ?? -1) !== -1;
  return isSign ? [api, ...topics.map(({ topic }) => topic)].join() : null;
}
