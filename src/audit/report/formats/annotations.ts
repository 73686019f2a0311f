// The workflow commands with which GitHub shows a finding next to the application's own line.
import type { Report } from "../model/reporter.ts";
import { formatQuote } from "../text/values.ts";
import { printable } from "../text/printable.ts";
import { groupsOf } from "../summary/verdict.ts";

export interface Repository {
  /** The paths of its files, relative to its root. */
  readonly files: readonly string[];
  /** The working directory of the run, such as `services/billing/`. Empty at the root. */
  readonly prefix: string;
}

/** Returns a command for each cause or doubt that quotes a stack frame in the repository. */
export function annotationsOf(report: Report, repository: Repository): string[] {
  const problems = [
    ...groupsOf(report).map(({ severity, title, cause, fix, findings }) => ({
      severity: severity === "known" ? "notice" : severity,
      title,
      sentences: [cause, `Fix: ${fix.text}`],
      quotes: findings.flatMap(({ quotes = [] }) => quotes),
    })),
    ...report.doubts.map(({ reason, remedy, quotes = [] }) => ({
      severity: "warning",
      title: reason,
      sentences: [remedy],
      quotes,
    })),
  ];
  return problems.flatMap(({ severity, title, sentences, quotes }) => {
    for (const quote of quotes) {
      const file = quote.frame && pathIn(repository, quote.frame.file);
      if (file === undefined) continue;
      const properties = Object.entries({
        file,
        line: quote.frame?.line,
        title: `Holdfast: ${title}`,
      }).map(([name, value]) => `${name}=${escaped(String(value), /[%:,]/g)}`);
      const lines = [formatQuote(quote), ...sentences].map((line) => escaped(line, /%/g));
      return `::${severity} ${properties.join(",")}::${lines.join("%0A")}`;
    }
    return [];
  });
}

/**
 * Returns the one file that shares the longest ending with a printed path, which may be that of a container or a Java
 * package. The working directory decides a tie.
 */
function pathIn({ files, prefix }: Repository, printed: string): string | undefined {
  const segments = printed.split("/");
  for (const start of segments.keys()) {
    const ending = `/${segments.slice(start).join("/")}`;
    const matches = files.filter((file) => `/${file}`.endsWith(ending));
    if (matches.length === 0) continue;
    const nearby = matches.filter((file) => file.startsWith(prefix));
    const exact = nearby.filter((file) => file === prefix + ending.slice(1));
    return [matches, nearby, exact].find(({ length }) => length === 1)?.[0];
  }
  return undefined;
}

function escaped(text: string, reserved: RegExp): string {
  return printable(text).replace(reserved, encodeURIComponent);
}
