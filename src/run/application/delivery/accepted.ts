import { parsePattern } from "../../../harness/checks/evidence/id-location.ts";
import type { OutputLine } from "../../../harness/timeline/run-events.ts";
import { type Endpoint, type EndpointKind, FILE, parseFile, STDOUT } from "./common/endpoint.ts";
import { LineFile } from "./common/line-file.ts";
import { OutputMatcher } from "./common/output-matcher.ts";

/** A parsed `accepted` option. */
export interface AcceptedSpec extends Endpoint {
  open(accept: (id: string, partition: number) => void): AcceptedIds;
}

/** A place where the application reports the ids that it has accepted. */
export interface AcceptedIds {
  onOutput?(line: OutputLine): void;
  /** Accepts the ids that are new since the last read. Calls do not overlap. */
  read?(): Promise<unknown>;
}

export const ACCEPTED_IN_STDOUT: EndpointKind<AcceptedSpec> = {
  ...STDOUT,
  parse(source) {
    const pattern = parsePattern(source);
    return {
      open(accept) {
        const matcher = new OutputMatcher(pattern);
        return {
          onOutput(line) {
            for (const id of new Set(matcher.capturesOf(line)))
              accept(id, matcher.partitionOf(line));
          },
        };
      },
    };
  },
};

export const ACCEPTED_IN_FILE: EndpointKind<AcceptedSpec> = {
  ...FILE,
  parse(argument) {
    const endpoint = parseFile(argument);
    return {
      ...endpoint,
      open(accept) {
        const file = new LineFile(endpoint.path);
        // An incomplete last line never counts: the beginning of an id would be reported as missing.
        return { read: () => file.read((line) => accept(line.trim(), 0)) };
      },
    };
  },
};
