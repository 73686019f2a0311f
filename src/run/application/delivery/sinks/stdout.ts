import { parsePattern } from "../../../../audit/checks/evidence/id-location.ts";
import type { OutputLine } from "../../../../timeline/run-events.ts";
import { type EndpointKind, STDOUT } from "../common/endpoint.ts";
import { OutputMatcher } from "../common/output-matcher.ts";
import { MemorySink } from "./memory.ts";
import type { Sink, SinkSpec } from "./sink.ts";

export const STDOUT_SINK: EndpointKind<SinkSpec> = {
  ...STDOUT,
  parse(source) {
    const pattern = parsePattern(source);
    return { open: () => openStdoutSink(pattern) };
  },
};

/** The text that a regular expression captures in the application's stdout. */
function openStdoutSink(pattern: RegExp): Sink {
  const matcher = new OutputMatcher(pattern);
  // The captures of each line that matched, and the number of its process.
  const texts: string[] = [];
  const partitions: number[] = [];
  return Object.assign(new MemorySink(texts, partitions), {
    onOutput(line: OutputLine): void {
      const captures = matcher.capturesOf(line);
      if (captures.length === 0) return;
      texts.push(captures.join("\n"));
      partitions.push(matcher.partitionOf(line));
    },
  });
}
