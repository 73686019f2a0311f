import { SeededRandom } from "../../../src/base/random.ts";
import { allKeys } from "../../../src/server/config/keys.ts";

export type Properties = Readonly<Record<string, string>>;

/** The values to try for each key. The first is the usual one, and null leaves the key out. */
type Choices = Readonly<Record<string, readonly (string | null)[]>>;

const PLAINTEXT_MAP =
  "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT,SECOND:PLAINTEXT,PEER:PLAINTEXT";

const COMMON: Choices = {
  "node.id": ["1", "0", "-1", null],
  "broker.id": [null, "1", "2"],
  "controller.listener.names": [
    "CONTROLLER",
    null,
    "controller",
    "CONTROLLER,SECOND",
    "SECOND, CONTROLLER",
    "CONTROLLER,CONTROLLER",
    "SSL",
  ],
  "listener.security.protocol.map": [
    PLAINTEXT_MAP,
    null,
    PLAINTEXT_MAP.toLowerCase(),
    "PLAINTEXT:PLAINTEXT",
    "CONTROLLER:PLAINTEXT",
    "CONTROLLER : PLAINTEXT, PLAINTEXT:PLAINTEXT,SSL:SSL",
    "CONTROLLER:SSL,PLAINTEXT:PLAINTEXT,SECOND:PLAINTEXT",
    "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT",
    "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,OUTSIDE:SSL",
    "CONTROLLER:TLS",
  ],
  "advertised.listeners": [
    null,
    "PLAINTEXT://a:9092",
    "plaintext://:19092",
    "PLAINTEXT://a:9092,CONTROLLER://b:19093",
    "PLAINTEXT://a:9092,OUTSIDE://b:9092",
    "PLAINTEXT://[fd00::1]:9092,CONTROLLER://:9093",
    "PLAINTEXT://0.0.0.0:9092",
    "PLAINTEXT://a:9092,CONTROLLER://0.0.0.0:9093",
    "PLAINTEXT://a:9092,PLAINTEXT://b:9092",
    "CONTROLLER://b:9093",
    "OUTSIDE://b:9094",
    "PLAINTEXT://[::]:9092",
    "PLAINTEXT://a:0",
  ],
  "inter.broker.listener.name": [null, "PLAINTEXT", "outside", "CONTROLLER"],
  "security.inter.broker.protocol": [null, "PLAINTEXT"],
  "controller.quorum.bootstrap.servers": [
    null,
    "localhost:9093",
    "a:9093,b:9093",
    "CONTROLLER://a:9093",
    "[::1]:9093",
    "a",
  ],
  "controller.quorum.auto.join.enable": [null, "true"],
  "broker.session.timeout.ms": [null, "3000", "2000"],
  "broker.heartbeat.interval.ms": [null, "500"],
  "log.dirs": [null, "/a", "/a, /b", "/a,/a"],
  "log.dir": [null, "/c"],
  "metadata.log.dir": [null, "/a", "/b", "/meta"],
  "log.retention.hours": [null, "0", "-1"],
  "log.retention.ms": [null, "1000"],
  "early.start.listeners": [null, "CONTROLLER"],
  "sasl.enabled.mechanisms": [null, "PLAIN"],
  "sasl.kerberos.min.time.before.relogin": [null, "70000", "soon"],
  "ssl.keystore.location": [null, "/keystore.jks"],
  "ssl.endpoint.identification.algorithm": [null, ""],
  "listener.name.outside.ssl.keystore.password": [null, "secret"],
  "listener.name.plaintext.num.network.threads": [null, "2"],
};

const CLIENT_LISTENERS = [
  "PLAINTEXT://:9092",
  "PLAINTEXT://0.0.0.0:9092",
  "plaintext://localhost:9092",
  "PLAINTEXT://[::]:9092",
  "PLAINTEXT://::1:9092",
  "PLAINTEXT://[fe80::1%eth0]:0",
  "OUTSIDE://0.0.0.0:9094,PLAINTEXT://in_side:9092",
  "PLAINTEXT://127.0.0.1:9092,OUTSIDE://[::1]:9092",
  "PLAINTEXT://a:9092,OUTSIDE://b:9092",
  "PLAINTEXT://:9092,PLAINTEXT://:9092",
  "PLAINTEXT://:9092,SSL://:9094",
  "OUTSIDE://:9094",
  "PLAINTEXT://a",
  "PLAINTEXT://:9092,PEER://:9094",
  "PLAINTEXT://0.0.0.0:9092,OUTSIDE://[::]:9092",
  "PLAINTEXT://:9092,OUTSIDE://[::1]:9092",
  "PLAINTEXT://:0,OUTSIDE://:0",
];

const CONTROLLER_LISTENERS = [
  "CONTROLLER://:9093",
  "CONTROLLER://0.0.0.0:9093",
  "controller://localhost:9093",
  "CONTROLLER://[::]:9093",
  "SECOND://:9095,CONTROLLER://:9093",
];

const OWN_VOTERS = [
  "1@a:9093,2@b:9093",
  null,
  "1@localhost:9093",
  "1@0.0.0.0:9093",
  "1@:9093",
  "1@localhost:0",
  "1@CONTROLLER://a:9093, 2@[::1]:9093",
  "2@b:9093",
  "a:9093",
];

const ROLES: readonly Choices[] = [
  {
    "process.roles": ["broker,controller", "controller, broker", "broker,broker,controller", null],
    listeners: [
      ...CLIENT_LISTENERS.flatMap((client) =>
        CONTROLLER_LISTENERS.map((each) => `${client},${each}`),
      ),
      null,
    ],
    "controller.quorum.voters": OWN_VOTERS,
  },
  {
    "process.roles": ["controller"],
    listeners: [
      ...CONTROLLER_LISTENERS,
      "CONTROLLER://:9093,PLAINTEXT://:9092",
      "SSL://:9093",
      null,
    ],
    "controller.quorum.voters": OWN_VOTERS,
  },
  {
    "process.roles": ["broker"],
    listeners: [...CLIENT_LISTENERS, "PLAINTEXT://:9092,CONTROLLER://:9093", null],
    "controller.quorum.voters": ["2@b:9093", null, "2@b:9093,3@c:9093", "1@a:9093"],
  },
];

/** The values that `oneValueConfigs` tries for every key, whatever its type. */
const EDGE_VALUES = ["", "-2", "-1", "0", "+1", "0.5", "2147483647", "9223372036854775807", "TRUE"];

const COMBINED_NODE: Properties = {
  "process.roles": "broker,controller",
  "node.id": "1",
  listeners: "PLAINTEXT://:9092,CONTROLLER://:9093",
  "controller.listener.names": "CONTROLLER",
  "controller.quorum.voters": "1@localhost:9093",
};

/** The keys that StandardAuthorizer parses itself, and KafkaConfig does not know. */
const PLUGIN_KEYS = ["super.users", "allow.everyone.if.no.acl.found"];

/** Returns, for each of Kafka's keys and each edge value, a valid config with that one change. */
export function oneValueConfigs(): readonly { key: string; properties: Properties }[] {
  return [...allKeys()]
    .filter(([key]) => !key.startsWith("holdfast.") && !PLUGIN_KEYS.includes(key))
    .flatMap(([key]) =>
      EDGE_VALUES.map((value) => ({ key, properties: { ...COMBINED_NODE, [key]: value } })),
    );
}

/**
 * Generates listener, role and quorum configs. Each starts from the usual config of a role and
 * varies about a fifth of the keys, so that many are valid. The result is the same on every call.
 */
export function generateConfigs(countPerRole: number): readonly Properties[] {
  const random = new SeededRandom("broker configs");
  return ROLES.flatMap((role) =>
    Array.from({ length: countPerRole }, () => {
      const entries = Object.entries({ ...COMMON, ...role }).flatMap(([key, values]) => {
        const isVaried = random.uint32() % (key === "listeners" ? 2 : 5) === 0;
        const value = values[isVaried ? random.uint32() % values.length : 0] ?? null;
        return value === null ? [] : [[key, value] as const];
      });
      return Object.fromEntries(entries);
    }),
  );
}
