// The entries of `known` that a report offers for its errors.
import { type FindingSignature, SIGNATURE_KEYS } from "../timeline/known-entry.ts";
import type { Finding } from "./types.ts";

/** A text that YAML reads without quotes, and as the same text. */
const PLAIN = /^(?!(?:true|false|null)$)(?:[a-z][\w./-]*|[1-9]\d*(?:P\d+)?)$/i;

/** Returns the lines of YAML that mark these findings as known, once the user has filled in the reason. */
export function knownEntriesOf(findings: readonly Finding[]): string[] {
  const entries = findings
    .flatMap(({ severity, signatures = [] }) => (severity === "error" ? signatures : []))
    .map((signature) => `- { ${formatSignature(signature)}, reason: "" }`);
  return [...new Set(entries)];
}

/** Such as `finding: missing, sink: orders, cause: dual-write`. */
export function formatSignature(signature: FindingSignature): string {
  return SIGNATURE_KEYS.flatMap((key) => {
    const value = signature[key];
    if (value === undefined) return [];
    return `${key}: ${PLAIN.test(value) ? value : JSON.stringify(value)}`;
  }).join(", ");
}

/** Returns the reasons in the entries of these findings, or "" if none is known. */
export function knownReasonsOf(findings: readonly Finding[]): string {
  return [...new Set(findings.flatMap(({ knownReason }) => knownReason ?? []))].join("; ");
}
