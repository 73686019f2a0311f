/** A case whose outcome on Holdfast is not the same as on Kafka. */
export interface Difference {
  readonly name: string;
  readonly kafka: string;
  readonly holdfast: string;
}

/** A deliberate difference. */
export interface KnownDifference {
  /** The first cell of the table row in docs/reference/differences.md that explains it. */
  readonly row: string;
  /** Matches the names of the affected cases. */
  readonly cases: RegExp;
  /** Matches Holdfast's outcome in those cases. */
  readonly holdfast: RegExp;
  /** Matches the part of the outcomes that may differ. If absent, the whole outcome may. */
  readonly part?: RegExp;
}

export const KNOWN: readonly KnownDifference[] = [
  {
    row: "An unknown producer starts at a sequence number above 0",
    cases: /^batch \w+ idempotent baseSequence=[1-9]/,
    holdfast: /NOT_ENOUGH_REPLICAS.*appended:0/,
  },
  {
    row: "`logAppendTimeMs` in the response to a retried batch",
    cases: /^batch producerId=\d+ retry$/,
    holdfast: /logAppendTimeMs:-1/,
    part: /logAppendTimeMs:-?\d+/,
  },
  {
    row: "Wrong offset deltas",
    cases: /^batch \w+ record\.offsetDelta=/,
    holdfast: /INVALID_RECORD.*appended:0/,
  },
  {
    row: "A wrong record length in a compressed batch",
    cases: /^batch gzip record\.length=/,
    holdfast: /INVALID_RECORD.*appended:0/,
  },
  {
    row: "A batch's compressed data is corrupt",
    cases: /^batch \w+ (attribute bit [012]|codec id \d)$/,
    holdfast: /INVALID_RECORD/,
    part: /UNKNOWN_SERVER_ERROR|INVALID_RECORD/,
  },
  {
    row: "A batch length close to 2^31",
    cases: /^batch \w+ length=214748364\d$/,
    holdfast: /CORRUPT_MESSAGE/,
    part: /UNKNOWN_SERVER_ERROR|CORRUPT_MESSAGE/,
  },
  {
    row: "A fetch with a replica id of 0 or more",
    cases: /^Fetch v\d+ (replicaState\.)?replicaId=\d/,
    holdfast: /errorCode:NONE,highWatermark:3/,
  },
  {
    row: "A fetch with a negative size limit",
    cases: /^Fetch v\d+ (maxBytes|topics\.partitions\.partitionMaxBytes)=-/,
    holdfast: /errorCode:NONE,highWatermark:3/,
  },
  {
    row: "A full fetch with a session id close to ±2^31",
    cases: /^Fetch v\d+ sessionId=-?214748364\d$/,
    holdfast: /errorCode:NONE,highWatermark:3/,
  },
  {
    row: "An isolation level other than 0 or 1",
    cases: /^(Fetch|ListOffsets) v\d+ isolationLevel=(?![01]$)/,
    holdfast: /partitionIndex:0,errorCode:NONE/,
  },
];

export function differencesOf(
  kafka: ReadonlyMap<string, string>,
  holdfast: ReadonlyMap<string, string>,
): Difference[] {
  return [...new Set([...kafka.keys(), ...holdfast.keys()])]
    .map((name) => ({
      name,
      kafka: kafka.get(name) ?? "no such case",
      holdfast: holdfast.get(name) ?? "no such case",
    }))
    .filter((each) => each.kafka !== each.holdfast);
}

/** Whether a known difference fully accounts for an observed one. */
export function explains(known: KnownDifference, { name, kafka, holdfast }: Difference): boolean {
  const { cases, part } = known;
  if (!cases.test(name) || !known.holdfast.test(holdfast)) return false;
  return part === undefined || kafka.replace(part, "") === holdfast.replace(part, "");
}
