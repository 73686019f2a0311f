import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import {
  type Api,
  apiByKey,
  requestHeaderVersion,
  responseHeaderVersion,
} from "../../../src/protocol/apis.ts";
import { requestHeader, responseHeader } from "../../../src/protocol/messages/internal/headers.ts";
import { planMessage } from "../../../src/protocol/codec/plan.ts";
import { includesVersion } from "../../../src/protocol/codec/schema.ts";
import { findSites, type Site } from "./sites.ts";

/** One valid frame without its size prefix, and the positions of its fields. */
export interface Vector {
  readonly bytes: Buffer;
  readonly bodyOffset: number;
  readonly headerSites: readonly Site[];
  readonly bodySites: readonly Site[];
}

/** The vectors for one version of one request or response. Coverage is counted per group. */
export interface Group {
  readonly api: Api;
  readonly isRequest: boolean;
  readonly version: number;
  readonly vectors: readonly Vector[];
}

interface BodyLine {
  readonly key: number;
  readonly type: "request" | "response";
  readonly version: number;
  readonly hex: string;
}

interface FrameLine extends BodyLine {
  readonly bodyOffset: number;
}

/** Reads the JSON lines of a vector file in HOLDFAST_GOLDEN_DIR or test/golden/vectors. */
export function readLines(name: string): readonly unknown[] {
  const folder = process.env["HOLDFAST_GOLDEN_DIR"] ?? "test/golden/vectors";
  const text = gunzipSync(readFileSync(join(folder, `${name}.jsonl.gz`))).toString("utf8");
  const lines = text.split("\n").filter((line) => line !== "");
  return lines.map((line) => JSON.parse(line) as unknown);
}

/**
 * Loads the golden request and response bodies of all known API versions, each prefixed with a
 * golden header.
 */
export function loadGroups(): readonly Group[] {
  const headers = new Map<string, Buffer>();
  for (const line of readLines("frames") as FrameLine[]) {
    headers.set(groupKey(line), Buffer.from(line.hex, "hex").subarray(4, line.bodyOffset));
  }
  const groups = new Map<string, Group & { readonly vectors: Vector[] }>();
  const lines = [...readLines("protocol-requests"), ...readLines("protocol-responses")];
  for (const line of lines as BodyLine[]) {
    const api = apiByKey(line.key);
    const header = headers.get(groupKey(line));
    if (api === undefined || !includesVersion(api.request.versions, line.version)) continue;
    if (header === undefined) throw new Error(`No golden frame for ${groupKey(line)}`);
    const isRequest = line.type === "request";
    let group = groups.get(groupKey(line));
    if (group === undefined) {
      group = { api, isRequest, version: line.version, vectors: [] };
      groups.set(groupKey(line), group);
    }
    group.vectors.push(makeVector(group, header, Buffer.from(line.hex, "hex")));
  }
  return [...groups.values()];
}

function groupKey(line: { readonly type: string; readonly key: number; readonly version: number }) {
  return `${line.type}/${line.key}/${line.version}`;
}

function makeVector(group: Omit<Group, "vectors">, header: Buffer, body: Buffer): Vector {
  const { api, isRequest, version } = group;
  const bytes = Buffer.concat([header, body]);
  const headerPlan = isRequest
    ? planMessage(requestHeader, requestHeaderVersion(api, version), "shipped")
    : planMessage(responseHeader, responseHeaderVersion(api, version), "shipped");
  const headerSites: Site[] = [];
  const bodySites: Site[] = [];
  const bodyOffset = findSites(bytes, headerPlan, 0, headerSites);
  const bodyPlan = planMessage(isRequest ? api.request : api.response, version, "shipped");
  const end = findSites(bytes, bodyPlan, bodyOffset, bodySites);
  if (bodyOffset !== header.length || end !== bytes.length) {
    throw new Error(
      `The schema walk of ${api.name} v${version} does not end at the end of the vector`,
    );
  }
  return { bytes, bodyOffset, headerSites, bodySites };
}
