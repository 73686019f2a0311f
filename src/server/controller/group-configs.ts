import {
  BOOLEAN,
  type ConfigType,
  ConfigValueError,
  intType,
  invalid,
  listType,
  longType,
  oneOfType,
  STRING,
} from "../config/types.ts";
import { type ApiError, apiError } from "./core/controller.ts";
import type { ConfigImage } from "../metadata/image.ts";

/** The definition of one group-level config key. */
export interface GroupConfigSpec {
  readonly type: ConfigType<unknown>;
  /** The default value. Without it, the default comes from the corresponding broker config. */
  readonly defaultText?: string;
  /** The names of the broker configs that hold this key's bounds, if it has any. */
  readonly min?: string;
  readonly max?: string;
  readonly doc: string;
}

const COUNT = intType({ min: 0 });
const NO_EFFECT = "No effect: streams groups are not implemented yet.";
const ASSIGNOR_OFFLOAD = { type: BOOLEAN, doc: "No effect: assignors run inline." };
const DEAD_LETTER_TOPIC = "errors.deadletterqueue.topic.name";

/** The syntax of java.time.Duration, without signs. Unlike Temporal's, it has no unit above days, and only seconds have a fraction. */
const DURATION = /^P(\d+D)?(T(\d+H)?(\d+M)?(\d+([.,]\d+)?S)?)?$/i;

const AUTO_OFFSET_RESET: ConfigType<string> = {
  ...STRING,
  allowed: "earliest, latest or by_duration:PnDTnHnMn.nS",
  parse: (name, text) => {
    const value = text.trim();
    if (value === "earliest" || value === "latest" || isByDuration(value)) return value;
    throw invalid(
      name,
      text,
      `Invalid value \`${value}\` for configuration ${name}. The value must be either 'earliest', ` +
        "'latest' or of the format 'by_duration:<PnDTnHnMn.nS>'.",
    );
  },
};

/**
 * All group-level config keys of Kafka. Those of streams groups are stored and described, but have no
 * effect.
 */
export const GROUP_CONFIGS: Readonly<Record<string, GroupConfigSpec>> = {
  "consumer.assignment.interval.ms": bounded("consumer", "assignment.interval.ms", 0),
  "consumer.assignor.offload.enable": ASSIGNOR_OFFLOAD,
  "consumer.heartbeat.interval.ms": bounded("consumer", "heartbeat.interval.ms", 1),
  "consumer.session.timeout.ms": bounded("consumer", "session.timeout.ms", 1),
  "errors.deadletterqueue.copy.record.enable": {
    type: BOOLEAN,
    defaultText: "false",
    doc: "Whether a record in the dead-letter topic has the key and the value of the original record.",
  },
  [DEAD_LETTER_TOPIC]: {
    type: STRING,
    defaultText: "",
    doc: "The topic for the records that a share group has rejected, or that have reached its delivery count limit.",
  },
  "share.assignment.interval.ms": bounded("share", "assignment.interval.ms", 0),
  "share.assignor.offload.enable": ASSIGNOR_OFFLOAD,
  "share.auto.offset.reset": {
    type: AUTO_OFFSET_RESET,
    defaultText: "latest",
    doc: "Where a share group starts in a partition for which it has no start offset.",
  },
  "share.delivery.count.limit": bounded("share", "delivery.count.limit", 2),
  "share.heartbeat.interval.ms": bounded("share", "heartbeat.interval.ms", 1),
  "share.isolation.level": {
    type: oneOfType(["read_committed", "read_uncommitted"]),
    defaultText: "read_uncommitted",
    doc: "Whether a share group also gets the records of open and aborted transactions.",
  },
  "share.partition.max.record.locks": bounded("share", "partition.max.record.locks", 100),
  "share.record.lock.duration.ms": bounded("share", "record.lock.duration.ms", 1000),
  "share.renew.acknowledge.enable": {
    type: BOOLEAN,
    defaultText: "true",
    doc: "Whether the members of a share group may renew their locks on records.",
  },
  "share.session.timeout.ms": bounded("share", "session.timeout.ms", 1),
  "streams.acceptable.recovery.lag": ignored(longType({ min: 0 })),
  "streams.assignment.interval.ms": bounded("streams", "assignment.interval.ms", 0),
  "streams.assignor.name": ignored(STRING),
  "streams.assignor.offload.enable": ignored(BOOLEAN),
  "streams.heartbeat.interval.ms": bounded("streams", "heartbeat.interval.ms", 1),
  "streams.initial.rebalance.delay.ms": ignored(COUNT),
  "streams.num.standby.replicas": ignored(COUNT, { max: "group.streams.max.standby.replicas" }),
  "streams.num.warmup.replicas": ignored(COUNT, { max: "group.streams.max.warmup.replicas" }),
  "streams.rack.aware.assignment.tags": ignored(listType()),
  "streams.session.timeout.ms": bounded("streams", "session.timeout.ms", 1),
  "streams.task.offset.interval.ms": ignored(intType({ min: 1 }), {
    min: "group.streams.min.task.offset.interval.ms",
  }),
};

/** Returns the name of the broker config that provides the default for a group config. */
export function brokerKeyOf(key: string): string {
  return key === "streams.assignor.name" ? "group.streams.assignors" : `group.${key}`;
}

/** Validates a group's config. Returns Kafka's error, or null if it is valid. */
export function validateGroupConfig(
  group: string,
  configs: ConfigImage,
  brokerText: (key: string) => string | null,
): ApiError | null {
  if (group === "") return apiError("INVALID_REQUEST", "Default group resources are not allowed.");
  const problem =
    validateValues(configs) ??
    validateBounds(configs, brokerText) ??
    validateSessionTimeouts(configs, brokerText) ??
    validateDeadLetterTopic(configs);
  return problem === null ? null : apiError("INVALID_CONFIG", problem);
}

function validateValues(configs: ConfigImage): string | null {
  try {
    for (const [key, text] of configs) {
      const spec = GROUP_CONFIGS[key];
      if (spec === undefined) return `Unknown group config name: ${key}`;
      spec.type.parse(key, text);
    }
    return null;
  } catch (error) {
    if (error instanceof ConfigValueError) return error.message;
    throw error;
  }
}

function validateBounds(
  configs: ConfigImage,
  brokerText: (key: string) => string | null,
): string | null {
  for (const [key, text] of configs) {
    const spec = GROUP_CONFIGS[key];
    const min = spec?.min === undefined ? -Infinity : Number(brokerText(spec.min));
    const max = spec?.max === undefined ? Infinity : Number(brokerText(spec.max));
    if (!(Number(text) < min || Number(text) > max)) continue;
    if (min === -Infinity) return `${key} must be less than or equal to ${max}`;
    if (max === Infinity) return `${key} must be greater than or equal to ${min}`;
    return `${key} must be in the range ${min} to ${max} inclusive.`;
  }
  return null;
}

/**
 * Checks that each session timeout exceeds its heartbeat interval. Otherwise members would always
 * time out.
 */
function validateSessionTimeouts(
  configs: ConfigImage,
  brokerText: (key: string) => string | null,
): string | null {
  const numberOf = (key: string): number =>
    Number(configs.get(key) ?? brokerText(brokerKeyOf(key)) ?? 0);
  for (const protocol of ["consumer", "share", "streams"]) {
    const session = `${protocol}.session.timeout.ms`;
    const heartbeat = `${protocol}.heartbeat.interval.ms`;
    if (!configs.has(session) && !configs.has(heartbeat)) continue;
    if (numberOf(session) <= numberOf(heartbeat)) {
      return `${session} must be greater than ${heartbeat}`;
    }
  }
  return null;
}

/** Rejects a reserved name. Like Kafka, the broker checks the topic itself only when it writes to it. */
function validateDeadLetterTopic(configs: ConfigImage): string | null {
  const isReserved = configs.get(DEAD_LETTER_TOPIC)?.trim().startsWith("__") ?? false;
  return isReserved ? `${DEAD_LETTER_TOPIC}: DLQ topic name must not start with '__'` : null;
}

function isByDuration(value: string): boolean {
  const [, duration = ""] = /^by_duration:(.*)$/.exec(value) ?? [];
  try {
    Temporal.Duration.from(duration);
  } catch (error) {
    if (error instanceof RangeError) return false;
    throw error;
  }
  return DURATION.test(duration);
}

function bounded(protocol: string, rest: string, min: number): GroupConfigSpec {
  return {
    type: intType({ min }),
    min: `group.${protocol}.min.${rest}`,
    max: `group.${protocol}.max.${rest}`,
    doc: protocol === "streams" ? NO_EFFECT : `Overrides group.${protocol}.${rest} for this group.`,
  };
}

function ignored(type: ConfigType<unknown>, rest: Partial<GroupConfigSpec> = {}): GroupConfigSpec {
  return { type, doc: NO_EFFECT, ...rest };
}
