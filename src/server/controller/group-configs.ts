import {
  BOOLEAN,
  type ConfigType,
  ConfigValueError,
  intType,
  invalid,
  oneOfType,
  STRING,
} from "../config/types.ts";
import { type ApiError, apiError } from "./core/controller.ts";
import type { ConfigImage } from "../metadata/image.ts";

/** The definition of one group-level config key. */
export interface GroupConfigSpec {
  readonly type: ConfigType<unknown>;
  /** The default value, or null if the default comes from the corresponding broker config. */
  readonly defaultText: string | null;
  /**
   * Names of the broker configs that hold this key's lower bound (`min`) and upper bound (`max`),
   * or null if unbounded.
   */
  readonly min: string | null;
  readonly max: string | null;
  readonly doc: string;
}

/** Matches the by_duration form of share.auto.offset.reset, in the syntax of java.time.Duration. */
const DURATION = /^by_duration:P(?!$)(\d+D)?(T(?=\d)(\d+H)?(\d+M)?(\d+(\.\d+)?S)?)?$/i;

const AUTO_OFFSET_RESET: ConfigType<string> = {
  ...STRING,
  allowed: "earliest, latest or by_duration:PnDTnHnMn.nS",
  parse: (name, text) => {
    const value = text.trim();
    if (value === "earliest" || value === "latest" || DURATION.test(value)) return value;
    throw invalid(
      name,
      text,
      `Invalid value \`${value}\` for configuration ${name}. The value must be either 'earliest', ` +
        "'latest' or of the format 'by_duration:<PnDTnHnMn.nS>'.",
    );
  },
};

/**
 * All group-level config keys of Kafka 4.3. Those of share and streams groups are stored and
 * described, but have no effect.
 */
export const GROUP_CONFIGS: Readonly<Record<string, GroupConfigSpec>> = {
  "consumer.assignment.interval.ms": bounded("consumer", "assignment.interval.ms", 0),
  "consumer.heartbeat.interval.ms": bounded("consumer", "heartbeat.interval.ms", 1),
  "consumer.session.timeout.ms": bounded("consumer", "session.timeout.ms", 1),
  "share.assignment.interval.ms": bounded("share", "assignment.interval.ms", 0),
  "share.auto.offset.reset": own("share groups", AUTO_OFFSET_RESET, "latest"),
  "share.delivery.count.limit": bounded("share", "delivery.count.limit", 1),
  "share.heartbeat.interval.ms": bounded("share", "heartbeat.interval.ms", 1),
  "share.isolation.level": own(
    "share groups",
    oneOfType(["read_committed", "read_uncommitted"]),
    "read_uncommitted",
  ),
  "share.partition.max.record.locks": bounded("share", "partition.max.record.locks", 1),
  "share.record.lock.duration.ms": bounded("share", "record.lock.duration.ms", 1000),
  "share.renew.acknowledge.enable": own("share groups", BOOLEAN, "true"),
  "share.session.timeout.ms": bounded("share", "session.timeout.ms", 1),
  "streams.assignment.interval.ms": bounded("streams", "assignment.interval.ms", 0),
  "streams.heartbeat.interval.ms": bounded("streams", "heartbeat.interval.ms", 1),
  "streams.initial.rebalance.delay.ms": {
    ...bounded("streams", "initial.rebalance.delay.ms", 0),
    min: null,
    max: null,
  },
  "streams.num.standby.replicas": {
    ...bounded("streams", "num.standby.replicas", 0),
    min: null,
    max: "group.streams.max.standby.replicas",
  },
  "streams.session.timeout.ms": bounded("streams", "session.timeout.ms", 1),
};

/** Returns the name of the broker config that provides the default for a group config. */
export function brokerKeyOf(key: string): string {
  return `group.${key}`;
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
    validateSessionTimeouts(configs, brokerText);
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
    const { min = null, max = null } = GROUP_CONFIGS[key] ?? {};
    if (min !== null && Number(text) < Number(brokerText(min) ?? -Infinity)) {
      return `${key} must be greater than or equal to ${min}`;
    }
    if (max !== null && Number(text) > Number(brokerText(max) ?? Infinity)) {
      return `${key} must be less than or equal to ${max}`;
    }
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

function bounded(protocol: string, rest: string, min: number): GroupConfigSpec {
  return {
    type: intType({ min }),
    defaultText: null,
    min: `group.${protocol}.min.${rest}`,
    max: `group.${protocol}.max.${rest}`,
    doc:
      protocol === "consumer"
        ? `Overrides group.consumer.${rest} for this group.`
        : `No effect: the ${protocol} group protocol is not implemented yet.`,
  };
}

function own(what: string, type: ConfigType<unknown>, defaultText: string): GroupConfigSpec {
  return {
    type,
    defaultText,
    min: null,
    max: null,
    doc: `No effect: ${what} are not implemented yet.`,
  };
}
