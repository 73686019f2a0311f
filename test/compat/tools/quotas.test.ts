import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { connectTo } from "../../support/connect.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { errorName } from "../../../src/protocol/errors/kafka-error.ts";
import { type QuotaEntity, quotaEntityKey } from "../../../src/server/metadata/image.ts";
import { KafkaProcess } from "../../support/kafka-process.ts";
import { KafkaTools } from "../../support/kafka-tools.ts";
import { sharedBroker } from "../../support/shared-broker.ts";
import { until } from "../../support/until.ts";

type Broker = Pick<KafkaProcess, "bootstrap" | "port">;
/** Quota values by key. Null removes a quota. */
type Values = Readonly<Record<string, number | null>>;
type Component = readonly [entityType: string, matchType: number, match: string | null];

const part = (entityType: string) => (entityName: string | null) => ({ entityType, entityName });
const user = part("user");
const client = part("client-id");
const EXACT = 0;
const DEFAULT = 1;
const ANY = 2;
const VALID = { producer_byte_rate: 1e9 };

const ALTERATIONS: readonly (readonly [QuotaEntity, Values, validateOnly?: boolean])[] = [
  [[user("bob")], { ...VALID, request_percentage: 0.5 }],
  [[client("app"), user("bob")], VALID],
  [[user("bob"), client("app")], { consumer_byte_rate: 7, producer_byte_rate: null }],
  [[user(null), client("app")], VALID],
  [[client("removed")], VALID],
  [[client("removed")], { producer_byte_rate: null, unknown: null }],
  [[client("only validated")], VALID, true],
  [[], VALID],
  [[user("")], VALID],
  [[part("group")("g")], VALID],
  ...[0, -1, 1.5, 1e19].map(
    (value) => [[user("eve")], { ...VALID, consumer_byte_rate: value }] as const,
  ),
  [[user("eve")], { connection_creation_rate: 1 }],
];

const FILTERS: readonly (readonly Component[])[] = [
  [],
  [["user", EXACT, "bob"]],
  [["user", DEFAULT, null]],
  [["user", ANY, null]],
  [
    ["client-id", EXACT, "app"],
    ["user", ANY, null],
  ],
  [["ip", ANY, null]],
  [
    ["ip", ANY, null],
    ["user", ANY, null],
  ],
  [
    ["user", ANY, null],
    ["user", ANY, null],
  ],
  [["", ANY, null]],
  [["group", ANY, null]],
  [["user", EXACT, null]],
  [["user", DEFAULT, "bob"]],
  [["user", 3, null]],
];

const holdfast = sharedBroker({ "quota.window.num": 2 });

describe("compared with Kafka", () => {
  let kafka: KafkaProcess;
  beforeAll(async () => {
    kafka = await KafkaProcess.create({ folder: join(holdfast.folder, "kafka") });
  });
  afterAll(() => kafka.stop());

  async function expectSame<T>(run: (broker: Broker) => Promise<T>): Promise<T> {
    const [actual, expected] = await Promise.all([run(holdfast), run(kafka)]);
    expect(actual).toEqual(expected);
    return actual;
  }

  /** Waits for Kafka, whose broker may respond to an alteration before it has applied it. */
  async function untilApplied(marker: string): Promise<void> {
    await expectSame((broker) => alter(broker, [client(marker)], VALID));
    const find = () => describeQuotas(kafka, [["client-id", EXACT, marker]], true);
    await until(async () => (await find()).quotas.length > 0, "Kafka has applied the quotas");
  }

  test("the admin APIs return the same quotas, errors and messages", async () => {
    for (const alteration of ALTERATIONS)
      await expectSame((broker) => alter(broker, ...alteration));
    await untilApplied("first-marker");
    for (const filter of FILTERS) {
      await expectSame((broker) => describeQuotas(broker, filter, true));
      await expectSame((broker) => describeQuotas(broker, filter, false));
    }
  });

  test("kafka-configs prints the same for users, clients and defaults", async () => {
    const configs = (args: string) =>
      expectSame(async (broker) => {
        const output = await new KafkaTools(broker).run("kafka-configs", args.split(" "));
        // The tool prints entities and their quotas in hash order.
        return output
          .replace(/(?<= are ).*/g, (quotas) => quotas.split(", ").sort().join(", "))
          .split("\n")
          .sort()
          .join("\n");
      });
    await configs(
      "--alter --user CN=alice --add-config producer_byte_rate=1024,request_percentage=12.5",
    );
    await configs("--alter --user CN=alice --delete-config producer_byte_rate");
    await configs("--alter --client-defaults --add-config consumer_byte_rate=1000000000");
    await untilApplied("second-marker");
    expect(await configs("--describe --entity-type clients")).toContain("the default client-id");
    expect(await configs("--describe --user-defaults --client app")).toContain("the default user");
    expect(await configs("--describe --entity-type users")).toContain(
      "'CN=alice' are request_percentage=12.5",
    );
  });
});

test.each([
  [[part("ip")("127.0.0.1")], { connection_creation_rate: 1 }, /IP addresses are not supported/],
  [[user("eve")], { controller_mutation_rate: 1 }, /controller_mutation_rate is not supported/],
  [[user("eve")], { request_percentage: NaN }, /must be a finite number/],
])("rejects a quota that it would not enforce: %j %o", async (entity, values, message) => {
  const before = await describeQuotas(holdfast, [], false);
  expect(await alter(holdfast, entity, values)).toMatch(message);
  expect(await describeQuotas(holdfast, [], false)).toEqual(before);
});

test("the Java producer and consumer see throttle times, and get all records through", async () => {
  await alter(holdfast, [client("slow")], {
    producer_byte_rate: 100_000,
    consumer_byte_rate: 100_000,
  });
  const tools = new KafkaTools(holdfast);
  const args =
    "--topic throttled --num-records 2 --print-metrics --command-property client.id=slow";
  const metric = (output: string, name: string) =>
    Number(new RegExp(`:${name}:\\{client-id=slow\\} +: (\\S+)`).exec(output)?.[1]);
  // Each record alone exceeds the burst of one second, however slowly the client runs.
  const produced = await tools.run(
    "kafka-producer-perf-test",
    `${args} --record-size 200000 --throughput -1`.split(" "),
  );
  expect(metric(produced, "produce-throttle-time-max")).toBeGreaterThan(0);
  const consumed = await tools.run(
    "kafka-consumer-perf-test",
    `${args} --timeout 180000`.split(" "),
  );
  expect(metric(consumed, "fetch-throttle-time-max")).toBeGreaterThan(0);
  expect(metric(consumed, "records-consumed-total")).toBe(2);
});

/** Alters the quotas of one entity, and returns the error's name and message. */
async function alter({ port }: Broker, entity: QuotaEntity, values: Values, validateOnly = false) {
  const ops = Object.entries(values).map(([key, value]) => ({
    key,
    value: value ?? 0,
    remove: value === null,
  }));
  const connection = await connectTo(port);
  const { entries } = await connection
    .request(APIS.alterClientQuotas, 1, { entries: [{ entity, ops }], validateOnly })
    .finally(() => connection.close());
  return entries.map((each) => `${errorName(each.errorCode)} ${each.errorMessage ?? ""}`).join();
}

async function describeQuotas({ port }: Broker, filter: readonly Component[], strict: boolean) {
  const components = filter.map(([entityType, matchType, match]) => ({
    entityType,
    matchType,
    match,
  }));
  const connection = await connectTo(port);
  const { errorCode, errorMessage, entries } = await connection
    .request(APIS.describeClientQuotas, 1, { components, strict })
    .finally(() => connection.close());
  const quotas = (entries ?? []).flatMap(({ entity, values }) =>
    values.map(({ key, value }) => `${quotaEntityKey(entity)} ${key}=${value}`),
  );
  return { filter, errorCode, errorMessage: errorMessage ?? "", quotas: quotas.sort() };
}
