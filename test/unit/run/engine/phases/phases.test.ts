import { once } from "node:events";
import { expect, test } from "vitest";
import { ignore } from "../../../../../src/base/ignore.ts";
import type { RunConfig } from "../../../../../src/run/engine/config/config.ts";
import { type PhaseDependencies, Phases } from "../../../../../src/run/engine/phases/phases.ts";

test("an interruption stops the feed, on which a scenario may be waiting", async () => {
  const interrupted = new AbortController();
  const feed = new AbortController();
  const fedOut = once(feed.signal, "abort");
  const dependencies = {
    application: { exited: new Promise(ignore), start: () => "it was interrupted" },
    tracker: { stopFeed: () => feed.abort() },
    state: { append: ignore },
    faults: { arm: () => fedOut, stop: () => fedOut, abort: () => fedOut },
    enter: ignore,
  } as unknown as PhaseDependencies;
  const running = new Phases(dependencies, { situation: { isService: true } } as RunConfig).run(
    interrupted.signal,
  );
  interrupted.abort();
  await expect(running).resolves.toBeUndefined();
});
