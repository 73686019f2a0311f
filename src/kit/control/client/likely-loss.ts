import type { AuditReport, Finding } from "../../../audit/report/model/types.ts";
import { formatLines, type Line, paragraph } from "../../../audit/report/summary/layout.ts";
import { records } from "../../../audit/report/text/grammar.ts";
import { ignore } from "../../../base/ignore.ts";
import type { Outcome } from "./sink-wait.ts";

/** Follows a wait for a sink. It prints the first likely loss, and ends the wait once the audit has failed for good. */
export class LikelyLoss {
  /** The audit that has ended the wait. */
  failedAudit: AuditReport | null = null;
  readonly #sinkName: string;
  readonly #auditOf: ((soFar: Outcome) => Promise<AuditReport | undefined>) | undefined;
  /** The number of likely losses at the last audit. The next waits until it has doubled, because an audit reads whole logs. */
  #auditedCount = -1;

  constructor(sinkName: string, auditOf?: (soFar: Outcome) => Promise<AuditReport | undefined>) {
    this.#sinkName = sinkName;
    this.#auditOf = auditOf;
  }

  readonly onCheck = async (soFar: Outcome): Promise<boolean> => {
    const count = soFar.lost.length;
    if (count <= 2 * this.#auditedCount) return false;
    const isFirst = count > 0 && this.#auditedCount <= 0;
    this.#auditedCount = count;
    // The audit after the wait reports the errors.
    const audit = (await this.#auditOf?.(soFar).catch(ignore)) ?? null;
    const errors = audit?.findings.filter(({ severity }) => severity === "error") ?? [];
    if (errors.some(isFinal)) this.failedAudit = audit;
    else if (isFirst) this.#print(count, errors);
    return this.failedAudit !== null;
  };

  #print(count: number, errors: readonly Finding[]): void {
    const [main] = errors
      .filter(({ kind }) => kind === "missing")
      .sort((a, b) => b.count - a.count);
    const lines = [
      paragraph(
        "holdfast: ",
        `Likely finding: ${records(count, "accepted")} missing from ${this.#sinkName}`,
      ),
      ...(main ? linesOfCause(main) : []),
      paragraph(
        "  ",
        "In case the records are only late, the test goes on waiting for them (timeoutMs).",
      ),
    ];
    process.stderr.write(`${formatLines(lines)}\n`);
  }
}

/** Returns a finding's cause and fix, without the flags that only a run has. */
export function linesOfCause({ cause, fix }: Finding): Line[] {
  const inKit = (text: string): string =>
    text.replace("--outputs-per-input", "recordsPerSend").replaceAll(/ \(--[\w-]+\)/g, "");
  return [paragraph("  Cause: ", inKit(cause)), paragraph("  Fix: ", inKit(fix.text))];
}

/** Whether no wait can undo an error. A `lost` output is not final while its input is uncommitted, because it is written again. */
function isFinal({ kind, sameRecordsAs }: Finding): boolean {
  return sameRecordsAs === "lost" || kind === "skipped" || kind === "read-then-lost";
}
