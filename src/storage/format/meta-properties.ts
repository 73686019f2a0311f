import { escapeValue } from "properties-file/escape";
import { Properties } from "properties-file/parser";
import { crc32c } from "../../base/crc32c.ts";
import { isUuid, type Uuid } from "../../base/ids.ts";
import { CorruptFileError } from "./checkpoint.ts";

export const META_PROPERTIES = "meta.properties";

/**
 * The format version of a log directory, which is that of Kafka's `meta.properties` in KRaft mode.
 * Increment it for any change to the directory's files that an earlier release would misread, and
 * keep reading the earlier version (see test/stored).
 */
const DIRECTORY_VERSION = 1;

/** Thrown for a `meta.properties` that is intact, but has another version than DIRECTORY_VERSION. */
export class DirectoryVersionError extends Error {
  override readonly name = "DirectoryVersionError";

  constructor(version: string) {
    super(`format version ${version}, but this Holdfast reads only version ${DIRECTORY_VERSION}`);
  }
}

/**
 * The content of `meta.properties`: the node and cluster that own a log directory, and the
 * directory's id (KIP-631, KIP-858).
 */
export interface MetaProperties {
  readonly nodeId: number;
  readonly directoryId: Uuid;
  readonly clusterId: string;
  /** The metadata quorum that the directory has joined, if any. Kafka ignores this key. */
  readonly quorumId?: Uuid;
}

/**
 * Prefix of the checksum line, which Kafka reads as a comment. The checksum detects bit flips in
 * the cluster id and directory id.
 */
const CHECKSUM = "#crc32c=";

export function encodeMetaProperties(meta: MetaProperties): Buffer {
  const lines = [
    `node.id=${meta.nodeId}`,
    `directory.id=${meta.directoryId}`,
    ...(meta.quorumId === undefined ? [] : [`quorum.id=${meta.quorumId}`]),
    `cluster.id=${escapeValue(meta.clusterId)}`,
    // A truncated file has lost its checksum. With the version last, it cannot pass for one of Kafka.
    `version=${DIRECTORY_VERSION}`,
  ];
  const text = `${lines.join("\n")}\n`;
  return Buffer.from(`${text}${CHECKSUM}${checksumOf(text)}\n`, "utf8");
}

function checksumOf(text: string): string {
  return crc32c(Buffer.from(text, "utf8")).toString(16).padStart(8, "0");
}

/** Decodes `meta.properties`. Throws CorruptFileError with the reason, or DirectoryVersionError. */
export function decodeMetaProperties(bytes: Buffer): MetaProperties {
  const text = bytes.toString("utf8");
  checkChecksum(text);
  const values = parseProperties(text);
  const version = required(values, "version");
  if (!/^\d+$/.test(version)) throw new CorruptFileError(`invalid version ${version}`);
  if (Number(version) !== DIRECTORY_VERSION) throw new DirectoryVersionError(version);
  const nodeId = required(values, "node.id");
  if (!/^\d{1,10}$/.test(nodeId)) throw new CorruptFileError(`invalid node.id ${nodeId}`);
  return {
    nodeId: Number(nodeId),
    directoryId: requiredUuid(values, "directory.id"),
    clusterId: required(values, "cluster.id"),
    ...(values.has("quorum.id") && { quorumId: requiredUuid(values, "quorum.id") }),
  };
}

/** Verifies the checksum line, if any. Files written by Kafka have none. */
function checkChecksum(text: string): void {
  const at = text.indexOf(CHECKSUM);
  if (at < 0) return;
  if (text.slice(at) !== `${CHECKSUM}${checksumOf(text.slice(0, at))}\n`) {
    throw new CorruptFileError(
      "checksum mismatch; if you edited the file, remove its #crc32c line",
    );
  }
}

function required(values: ReadonlyMap<string, string>, key: string): string {
  const value = values.get(key);
  if (value === undefined || value === "") throw new CorruptFileError(`${key} is missing`);
  return value;
}

function requiredUuid(values: ReadonlyMap<string, string>, key: string): Uuid {
  const value = required(values, key);
  if (!isUuid(value)) throw new CorruptFileError(`invalid ${key} ${value}`);
  return value;
}

function parseProperties(text: string): Map<string, string> {
  let entries;
  try {
    entries = new Properties(text).getProperties();
  } catch {
    throw new CorruptFileError("malformed \\u escape");
  }
  // Java accepts any text as a key without a value. In this file, such a line is corruption.
  const stray = entries.find(({ separatorChar }) => separatorChar !== "=");
  if (stray !== undefined) {
    throw new CorruptFileError(`line ${stray.startingLineNumber} is not a key=value line`);
  }
  return new Map(entries.map(({ key, value }) => [key, value.trim()]));
}
