// The part of a scenario that needs the test's own process: the kill of its application, and the sinks of its traffics.
import { ClusterError } from "../../../client/errors.ts";
import type { ScenarioAim, ScenarioResult } from "../../../faults/model/types.ts";
import { type ScenarioName, isCrashScenario } from "../../../faults/scenarios/table.ts";
import { CLIENT_FAILOVER_MS } from "../../../faults/steps/steps.ts";
import type { OutputOf } from "../api/operations.ts";
import type { Connection } from "./connection.ts";
import type { SinkWatch } from "./sink-watch.ts";

/** How long after the end of `crash` a broker may take to notice the kill. */
const DISCONNECT_MS = 500;

/** `watches` are those of the running traffics whose sinks consumers write. */
export async function playScenario(
  connection: Connection,
  name: ScenarioName,
  { crash, ...aim }: ScenarioAim & { readonly crash?: (() => void | Promise<void>) | undefined },
  watches: readonly SinkWatch[],
): Promise<ScenarioResult> {
  const isCrash = isCrashScenario(name);
  if (isCrash && typeof crash !== "function") {
    throw new ClusterError(
      "INVALID_ARGUMENT",
      `scenario: ${name} needs the option crash, a function that kills and restarts the application`,
    );
  }
  if (!isCrash && watches.length > 0) return playWithSinks(connection, name, aim, watches);
  const { victim, ...result } = await connection.call("scenario", { ...aim, name });
  if (!isCrash || !result.metTraffic) return result;
  const crashing = Promise.try(() => crash?.());
  await Promise.all([
    crashing,
    watches.length > 0 && watchKill(connection, victim, crashing, watches),
  ]);
  return { ...result, steps: [...result.steps, "The application crashed."] };
}

/** Reads the sinks as soon as the connection has closed that carried the last commit, because `crash` also restarts its sender. */
async function watchKill(
  connection: Connection,
  victim: OutputOf<"scenario">["victim"],
  crashing: Promise<unknown>,
  watches: readonly SinkWatch[],
): Promise<void> {
  if (victim === undefined) return;
  const { partitions, ...input } = { ...victim, timeoutMs: DISCONNECT_MS };
  const state = { isOver: false };
  void Promise.allSettled([crashing]).then(() => (state.isOver = true));
  for (let isLast = false; !isLast;) {
    isLast = state.isOver;
    if (!(await connection.call("waitForDisconnect", input)).isClosed) continue;
    await Promise.all(watches.map((each) => each.readAtKill(partitions)));
    return;
  }
}

/** If the scenario keeps a node down, it does so until the consumers have failed over too. */
async function playWithSinks(
  connection: Connection,
  name: ScenarioName,
  aim: ScenarioAim,
  watches: readonly SinkWatch[],
): Promise<ScenarioResult> {
  const { timeoutMs = CLIENT_FAILOVER_MS } = aim;
  const { id } = await connection.call("startScenario", { ...aim, name, waitsForCaller: true });
  const keepDown = async (isDone = false) =>
    (await connection.call("keepDown", { id, isDone })).led;
  const isDown = async (): Promise<boolean> => (await keepDown()) !== null;
  const led = await keepDown();
  const waits =
    led === null ? [] : watches.map((each) => each.waitForLaterIds(led, timeoutMs, isDown));
  const problem = (await Promise.all(waits)).find((each) => each !== null);
  await keepDown(true);
  const result = await connection.call("waitForScenario", { id });
  if (problem === undefined) return result;
  throw new ClusterError(
    "TIMEOUT",
    `${problem}, in ${timeoutMs} ms. A consumer that keeps trying a dead broker stops for as long as that broker is down. ` +
      "Give it the addresses of all brokers, and keep it running until the scenario ends. If it takes longer, raise the scenario's timeout.",
  );
}
