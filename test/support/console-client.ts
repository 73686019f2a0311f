import { expect, onTestFinished } from "vitest";
import type { ClusterErrorBody } from "../../src/client/errors.ts";
import {
  type ConsoleInput,
  type ConsoleOperationName,
  type ConsoleOutput,
  consolePathOf,
} from "../../src/console/api/operations.ts";
import type { RecordPage, RecordQuery, TopicRecord } from "../../src/console/api/records.ts";
import { type CliOptions, CliProcess } from "./cli.ts";
import { until } from "./until.ts";

/** Calls the console's HTTP API, as its pages do. */
export class ConsoleClient {
  readonly url: string;

  constructor(url: string) {
    this.url = url;
  }

  /** Rejects with an error that has the response's `code`, `message` and `status`. */
  async call<Name extends ConsoleOperationName>(
    name: Name,
    input: ConsoleInput<Name>,
  ): Promise<ConsoleOutput<Name>> {
    const response = await fetch(this.url.replace(/\/$/, "") + consolePathOf(name), {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(input),
    });
    const body = await response.json();
    if (response.ok) return body as ConsoleOutput<Name>;
    const { code, message } = body as ClusterErrorBody;
    throw Object.assign(new Error(message), { code, status: response.status });
  }

  /** Repeats a call until it succeeds and its result passes `check`, which may return false or throw. */
  async until<Name extends ConsoleOperationName>(
    name: Name,
    input: ConsoleInput<Name>,
    check: (output: ConsoleOutput<Name>) => unknown = () => true,
  ): Promise<ConsoleOutput<Name>> {
    let output: ConsoleOutput<Name> | undefined;
    let failure = "";
    const passes = async () => {
      try {
        output = await this.call(name, input);
        return check(output) !== false;
      } catch (error) {
        failure = String(error);
        return false;
      }
    };
    const describe = () => Promise.resolve(`${failure}\n${JSON.stringify(output)}`);
    await until(passes, `the result of ${name} is as expected`, describe);
    return output!;
  }

  /**
   * Follows the cursors to the other end of the topic, and returns the records, oldest page first. It
   * requests a page again if it has a warning, as it does when a leader is slow to respond.
   */
  async readAll(query: RecordQuery): Promise<TopicRecord[]> {
    const isBackward = query.from === "newest";
    const pages: (readonly TopicRecord[])[] = [];
    for (let { from } = query; ;) {
      const page = await this.until("records", { ...query, from }, isComplete);
      pages.push(page.records);
      const cursor = isBackward ? page.older : page.hasNewer ? page.newer : null;
      if (cursor === null) return (isBackward ? pages.reverse() : pages).flat();
      from = { cursor };
    }
  }
}

/** Runs `holdfast console` until the test ends. `target` is the bootstrap servers and any further options. */
export async function startConsole(target: string, options?: CliOptions) {
  const cli = new CliProcess(`console --port 0 --bootstrap-server ${target}`, options);
  onTestFinished(() => void cli.child.kill("SIGKILL"));
  const [, url] = await cli.waitFor(/^Console: (\S+)\n/m);
  return { cli, api: new ConsoleClient(url!) };
}

/** Asserts that a server has the built page, and every file to which the page refers. */
export async function expectPages(url: string): Promise<void> {
  const html = await (await fetch(url)).text();
  const paths = [...html.matchAll(/ (?:src|href)="([^"#]+)"/g)].map(([, path]) => path!);
  expect(paths).toContainEqual(expect.stringMatching(/\.js$/));
  for (const path of paths) {
    const { status, headers } = await fetch(new URL(path, url), { method: "HEAD" });
    expect(status, path).toBe(200);
    expect(headers.get("content-type"), path).not.toBe("application/octet-stream");
  }
}

/** Whether a page of records has no warning. */
export function isComplete({ warnings }: RecordPage): boolean {
  return warnings.length === 0;
}

/** Returns each record's value, or else the kind of marker that it is. */
export function valuesOf(records: readonly TopicRecord[]): (string | null)[] {
  return records.map(({ value, transaction }) => value?.data ?? transaction);
}
