import { crc32c } from "../../base/crc32c.ts";
import { type Disk, isNotFound } from "../../base/disk.ts";
import { isUuid, type Uuid, ZERO_UUID } from "../../base/ids.ts";
import { readSmallFile, replaceFile } from "../../storage/format/atomic-file.ts";
import type { ReplicaKey } from "../core/voters.ts";
import type { FormationState } from "./formation.ts";
import { QuorumStateError } from "../log/quorum-state.ts";

/** Name of the file that stores the FormationState. It lives next to meta.properties. */
export const FORMATION_FILE = "quorum-formation";

/**
 * Reads the formation state; a missing file means "empty". Throws QuorumStateError if the file is
 * corrupt, or DiskError.
 */
export async function readFormationState(disk: Disk, directory: string): Promise<FormationState> {
  const path = `${directory}/${FORMATION_FILE}`;
  try {
    return parseFormationState((await readSmallFile(disk, path)).toString("utf8"), path);
  } catch (error) {
    if (isNotFound(error)) return { kind: "empty" };
    throw error;
  }
}

/** Atomically and durably replaces the formation state file. Throws DiskError. */
export async function writeFormationState(
  disk: Disk,
  directory: string,
  state: FormationState,
): Promise<void> {
  await replaceFile(
    disk,
    `${directory}/${FORMATION_FILE}`,
    Buffer.from(formatFormationState(state)),
  );
  await disk.syncDir(directory);
}

export function formatFormationState(state: FormationState): string {
  const text = JSON.stringify(state);
  return `${JSON.stringify({ state, crc32c: crc32c(Buffer.from(text, "utf8")) })}\n`;
}

/** Parses the contents of the formation state file. Throws QuorumStateError if they are corrupt. */
export function parseFormationState(text: string, path: string): FormationState {
  const state = parseValidState(text);
  if (state !== null) return state;
  throw new QuorumStateError(
    `${path} is corrupt, and this node cannot join a quorum safely without it. Restore ` +
      "the file, or start this node with an empty log directory.",
  );
}

function parseValidState(text: string): FormationState | null {
  const { state, crc32c: checksum } = fieldsOf(parseJson(text));
  if (crc32c(Buffer.from(JSON.stringify(state ?? null), "utf8")) !== checksum) return null;
  const { kind, founder, quorumId = ZERO_UUID, voters } = fieldsOf(state);
  if (kind === "empty") return { kind };
  if (kind === "promised" && isReplica(founder)) return { kind, founder };
  if (kind !== "formed" || !isId(quorumId) || !Array.isArray(voters)) return null;
  const replicas: unknown[] = voters;
  return replicas.length > 0 && replicas.every(isReplica)
    ? { kind, quorumId, voters: replicas }
    : null;
}

function isReplica(value: unknown): value is ReplicaKey {
  const { nodeId, directoryId } = fieldsOf(value);
  return Number.isInteger(nodeId) && isId(directoryId);
}

function isId(value: unknown): value is Uuid {
  return typeof value === "string" && isUuid(value);
}

function fieldsOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null ? { ...value } : {};
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    // The caller reports invalid JSON as corruption.
    return null;
  }
}
