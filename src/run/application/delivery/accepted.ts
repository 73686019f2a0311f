import { parsePattern } from "../../../audit/checks/evidence/id-location.ts";
import type { OutputLine, RunEvent } from "../../../timeline/run-events.ts";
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
  onEvent?(event: RunEvent): void;
  /** Accepts the ids that are new since the last read. Calls do not overlap, and the final one follows the application's end. */
  read?(isFinal: boolean): Promise<void>;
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
  parse(argument, cwd) {
    const endpoint = parseFile(argument, cwd);
    return { ...endpoint, open: (accept) => new AcceptedFile(endpoint.path, accept) };
  },
};

/**
 * A file with an id on each line. A last line without a line break counts once its writer has ended. If that may have been
 * in the middle of an id, the line must also look whole: the beginning of an id would be reported as missing.
 */
class AcceptedFile implements AcceptedIds {
  readonly #file: LineFile;
  readonly #accept: (id: string, partition: number) => void;
  readonly #ids: string[] = [];
  /** The processes that run, or whose last exit was not their own with code 0. */
  readonly #unfinished = new Set<string>();
  /** Whether a process that may be the writer has ended since the last read. The run must still wait for its last id. */
  #hasWriterEnded = false;
  /** The id that was accepted before its line was complete. */
  #earlyId: string | undefined;

  constructor(path: string, accept: (id: string, partition: number) => void) {
    this.#file = new LineFile(path);
    this.#accept = accept;
  }

  onEvent(event: RunEvent): void {
    if (event.kind === "process-start") this.#unfinished.add(event.process);
    if (event.kind !== "process-exit") return;
    if (event.ownCode === 0) this.#unfinished.delete(event.process);
    this.#hasWriterEnded ||= event.ownCode === 0 || event.isDriver === true;
  }

  async read(isFinal: boolean): Promise<void> {
    const hasEnded = isFinal || this.#hasWriterEnded;
    this.#hasWriterEnded = false;
    const rest = await this.#file.read((line) => {
      if (line.trim() !== this.#earlyId) this.#add(line.trim());
      this.#earlyId = undefined;
    });
    const id = rest.trim();
    if (!hasEnded || id === this.#earlyId) return;
    if ((isFinal && this.#unfinished.size === 0) || this.#looksWhole(id))
      this.#add((this.#earlyId = id));
  }

  /** The beginning of a counter is that of an earlier id too, and the beginning of a UUID is shorter than all. */
  #looksWhole(id: string): boolean {
    const ids = this.#ids;
    if (ids.some((each) => each.startsWith(id))) return false;
    return ids.length === 0 || ids.some((each) => each.length <= id.length);
  }

  #add(id: string): void {
    if (id !== "") this.#ids.push(id);
    this.#accept(id, 0);
  }
}
