// The committed replays. Each has its own file, so that several can run at the same time.
import { join } from "node:path";
import type { Replay, ReplayTarget } from "../../support/replay.ts";
import { readJson, writeJson } from "../../support/study.ts";
import { STUDY_FOLDER } from "./programs.ts";

/** A finding's id and a target. */
type ReplayName = `${string}.${ReplayTarget}`;

export function readResult(program: string, name: ReplayName): Replay | undefined {
  return readJson(fileOf(program, name)) as Replay | undefined;
}

export function writeResult(program: string, name: ReplayName, result: Replay): void {
  writeJson(fileOf(program, name), result);
}

function fileOf(program: string, name: ReplayName): string {
  return join(STUDY_FOLDER, "results", program, `${name}.json`);
}
