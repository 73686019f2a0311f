// Kills one program of an application that has several. It need not have a Kafka client, so no request triggers this.
import { crashApplicationAt } from "./application-faults.ts";
import type { ApplicationControl } from "./model/application.ts";
import { finalCallsOf } from "./dependency-steps.ts";
import type { CallFilter, DependencyControl } from "./model/dependency.ts";
import { describing, HOLD_MS } from "./steps/held-output.ts";
import { scenarioRunOf } from "./play.ts";
import type { StepContext } from "./step-context.ts";
import { WRITES } from "./steps/steps.ts";
import type { Hold, ScenarioRun } from "./model/types.ts";
import { programOf } from "../timeline/run-events.ts";

/** How long to look for one kind of output. */
const SEARCH_MS = 3_000;

/** Resolves with whether a connection is the program's. */
type IsOwn = (clientPort: number) => Promise<boolean>;

/**
 * Holds a write or a call of the program, kills its sender, and discards it. If the program sends neither, the kill
 * follows an accepted input. Resolves with whether an instance was killed.
 */
export async function crashProgram(program: string, context: StepContext): Promise<boolean> {
  const { application, session, log } = context;
  if (application === null) return false;
  const run = scenarioRunOf(context, {});
  const hold = await holdOutputOf(program, application, run);
  try {
    if (hold !== null) await session.failRequestsFor(HOLD_MS, []);
    // The sender may have exited when its output timed out.
    const sender = hold && (await application.instanceAt(hold.clientPort, program));
    const instance = sender ?? (await application.instanceAt(null, program));
    if (await run.isCancelled()) return false;
    if (instance === null) {
      log(`The application has no running process "${program}".`);
      return false;
    }
    if (hold === null) await run.feed?.send([null]);
    const only = { instanceAt: () => Promise.resolve(instance) };
    return await crashApplicationAt({ ...context, application: only }, null, async () => {
      await hold?.end("discard");
      if (hold !== null) log(hold.describe("discard"));
    });
  } finally {
    await hold?.end("release");
  }
}

async function holdOutputOf(
  program: string,
  application: ApplicationControl,
  run: ScenarioRun,
): Promise<Hold | null> {
  const { writes = [], calls, dependencies } = application;
  const isOwn: IsOwn = async (clientPort) =>
    programOf((await application.instanceAt(clientPort))?.name ?? "") === program;
  const isWriter = [...writes].some(
    ([name, { lastWrite }]) => programOf(name) === program && lastWrite !== null,
  );
  let hold = isWriter ? await holdWrite(run, isOwn) : null;
  await run.allowTraffic();
  if (dependencies === undefined) return hold;
  const filters = dependencies.list().flatMap(({ name }) => {
    const summary = calls?.get(name);
    return summary === undefined ? [] : finalCallsOf(summary);
  });
  for (const filter of filters) hold ??= await holdCall(run, dependencies, filter, isOwn);
  return hold;
}

async function holdWrite(run: ScenarioRun, isOwn: IsOwn): Promise<Hold | null> {
  const endMs = run.elapsedMs() + SEARCH_MS;
  while (run.elapsedMs() < endMs) {
    const write = await run.next(WRITES, SEARCH_MS);
    if (write === null) break;
    if (await isOwn(write.clientPort)) return run.keepHeld(write);
    await run.release(write);
  }
  return null;
}

async function holdCall(
  run: ScenarioRun,
  dependencies: DependencyControl,
  filter: CallFilter,
  isOwn: IsOwn,
): Promise<Hold | null> {
  const endMs = run.elapsedMs() + SEARCH_MS;
  while (run.elapsedMs() < endMs && !(await run.isCancelled())) {
    const rule = dependencies.add({ ...filter, times: 1, fault: { action: "stall" } });
    const call = await rule.waitForHit(SEARCH_MS);
    if (call !== null && (await isOwn(call.clientPort))) {
      const end: Hold["end"] = (ending) => {
        rule.end(ending);
        return Promise.resolve();
      };
      const describe = describing(`a call to ${call.endpoint}`);
      return { clientPort: call.clientPort, api: null, describe, end };
    }
    rule.end();
    if (call === null) break;
  }
  return null;
}
