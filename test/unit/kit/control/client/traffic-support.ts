import { inspect } from "node:util";
import { expect, onTestFinished, vi } from "vitest";
import { ClusterError } from "../../../../../src/client/errors.ts";
import { findIds } from "../../../../../src/client/record-ids.ts";
import type { IdPage } from "../../../../../src/client/topic-read.ts";
import {
  type SendFunction,
  Traffic,
  type TrafficOptions,
} from "../../../../../src/kit/control/client/traffic.ts";
import type { TrafficCluster } from "../../../../../src/kit/control/client/traffic-topic.ts";

const UNLIMITED = { ratePerSecond: 1_000_000 };
const PAGE_SIZE = 3;

export type Stored = string | Buffer | { key?: string; value?: string; header?: [string, string] };

/** Starts traffic to the topic `orders`, whose one partition is the array `stored`. */
export function start(
  send: SendFunction,
  stored: readonly Stored[] = [],
  options: TrafficOptions = {},
  overrides: Partial<TrafficCluster> = {},
) {
  const closed = new AbortController();
  const close = () => closed.abort(new ClusterError("CLOSED", "The cluster has been closed"));
  onTestFinished(close);
  const cluster: TrafficCluster = {
    closed: closed.signal,
    faults: [],
    readIds: (_topic, { offset }) => Promise.resolve(pageOf(stored, offset)),
    readGroups: () => Promise.resolve([]),
    partitionsOf: () => Promise.resolve([{ leader: 1, logEndOffset: stored.length }]),
    diagnose: () => Promise.resolve({ sentences: ["Node 1 is paused."], oldLeaders: [1, 1] }),
    ...overrides,
  };
  return { traffic: new Traffic(cluster, "orders", send, { ...UNLIMITED, ...options }), close };
}

export function pageOf(stored: readonly Stored[], from: number): IdPage {
  const end = from + PAGE_SIZE;
  const records = stored.slice(from, end).map((each, index) => {
    const record = typeof each === "string" || Buffer.isBuffer(each) ? { value: each } : each;
    const {
      key = null,
      value = null,
      header = [],
    } = { key: undefined, header: undefined, ...record };
    const fields = [key, value, ...header].map((field) =>
      field === null ? null : Buffer.from(field),
    );
    return {
      partition: 0,
      offset: from + index,
      text: inspect({ key, value }, { breakLength: Infinity }),
      texts: fields.map((field) => field?.toString() ?? ""),
      ...findIds(fields),
    };
  });
  return { records, next: end < stored.length ? { partition: 0, offset: end } : null };
}

export function silenceWarnings() {
  const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  return write;
}

export function failure(code: string, text: string) {
  return { code, message: expect.stringContaining(text) as string };
}
