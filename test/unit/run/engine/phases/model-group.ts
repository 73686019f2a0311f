// The instances of the model application, as members of its group.
import type { ScriptedRun } from "../../../audit/checks/support/scripted-run.ts";
import { GROUP } from "./model-topic.ts";

const HEARTBEAT_MS = 3_000;
const SESSION_MS = 10_000;

/** With two instances, the first has the even partitions, and may drop out of the group while its process lives. */
export class ModelGroup {
  readonly processes: readonly string[];
  readonly #run: ScriptedRun;
  /** When the second instance takes over from the first, and when the first joins again. */
  #absence: { readonly takeoverMs: number; readonly endMs: number } | null = null;

  constructor(run: ScriptedRun, instanceCount: number) {
    this.#run = run;
    this.processes = instanceCount === 1 ? ["application"] : ["application#1", "application#2"];
  }

  /** Without a LeaveGroup request, the coordinator waits for the session timeout. */
  dropOut(endMs: number, isSilent: boolean): void {
    const takeoverMs = this.#run.nowMs + (isSilent ? SESSION_MS : 0) + HEARTBEAT_MS;
    this.#absence = { takeoverMs, endMs };
    if (!isSilent) this.#send("LeaveGroup", this.processes.slice(0, 1));
  }

  /** All instances have started. */
  join(): void {
    this.#absence = null;
    this.#send("JoinGroup", this.processes);
  }

  /** Call it each second while the processes are up. */
  tick(): void {
    const { nowMs } = this.#run;
    const absence = this.#absence;
    const members = this.processes.slice(absence === null ? 0 : 1);
    if (absence !== null && nowMs >= absence.endMs) this.join();
    else if (nowMs === absence?.takeoverMs) this.#send("JoinGroup", members);
    else if (nowMs % HEARTBEAT_MS === 0) this.#send("Heartbeat", members);
  }

  hasOwner(partition: number): boolean {
    if (this.#absence === null) return true;
    const isTakenOver = this.#run.nowMs >= this.#absence.takeoverMs;
    return this.processes.length > 1 && (partition % 2 === 1 || isTakenOver);
  }

  #send(api: string, processes: readonly string[]): void {
    for (const process of processes)
      this.#run.send(api, { process, group: GROUP, timeoutMs: SESSION_MS });
  }
}
