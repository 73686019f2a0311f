import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { ZERO_UUID } from "../../../src/base/ids.ts";
import type { Connection } from "../../../src/client/connection.ts";
import { connectTo } from "../../support/connect.ts";
import { createBroker } from "../../../src/index.ts";
import { APIS } from "../../../src/protocol/apis.ts";
import { ANY_ACL } from "../../../src/kit/targets/security/acls.ts";
import {
  aclConfig,
  allow,
  denialsIn,
  grant,
  logIn,
  type Right,
} from "../../support/acls/clients.ts";
import { Requests, servedVersions, USAGES } from "../../support/acls/requests.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { KafkaProcess } from "../../support/kafka-process.ts";
import { KafkaTools } from "../../support/kafka-tools.ts";
import { until } from "../../support/until.ts";

// Sends every version of every API to Apache Kafka and to Holdfast, as users with various rights. Each
// request names a resource that the user may have rights on, one that it has none on, and two that do
// not exist. The two brokers must deny the same parts with the same errors.

const OPERATIONS = [
  "Describe",
  "DescribeConfigs",
  "Read",
  "Write",
  "IdempotentWrite",
  "ClusterAction",
  "Create",
  "Alter",
  "AlterConfigs",
  "Delete",
] as const;

/** The users' rights. Those on topics, groups and transactional ids apply to the prefix "own". */
const USERS: Readonly<Record<string, readonly Right[]>> = {
  nobody: [],
  groupsOnly: ["All Group", "All TransactionalId"],
  ...Object.fromEntries(
    OPERATIONS.flatMap((operation): [string, Right[]][] => [
      [
        `resource${operation}`,
        [`${operation} Topic`, `${operation} Group`, `${operation} TransactionalId`],
      ],
      [`cluster${operation}`, [`${operation} Cluster`]],
    ]),
  ),
  application: ["Read Topic", "Write Topic", "All Group", "All TransactionalId"],
};
const CONFIG = aclConfig(Object.keys(USERS));

const NAME_FIELD = /^(name|topic|topicName|groupId|key|resourceName|transactionalId|topicId)$/;

interface Transcript {
  /** For each usage, the outcome by version and user. */
  readonly outcomes: Map<string, string[]>[];
  readonly toolOutput: string[][];
}

let kafka: Transcript;
let holdfast: Transcript;

beforeAll(() =>
  withTemporaryFolder(async (folder) => {
    holdfast = await runOnHoldfast();
    kafka = await runOnKafka(join(folder, "kafka"));
  }),
);

test.each(USAGES)("$api.name with $rights is denied as Kafka denies it", (usage) => {
  const index = USAGES.indexOf(usage);
  const differences = [...kafka.outcomes[index]!]
    .map(([request, expected]) => ({
      request,
      expected,
      actual: holdfast.outcomes[index]!.get(request),
    }))
    .filter(({ expected, actual }) => expected.join() !== actual?.join());
  expect(kafka.outcomes[index]!.size).toBeGreaterThan(0);
  expect(differences.slice(0, 2)).toEqual([]);
});

test("kafka-acls adds, lists and removes ACLs with the same output as on Kafka", () => {
  expect(holdfast.toolOutput).toEqual(kafka.toolOutput);
  expect(holdfast.toolOutput[1]).toContain(
    "\t(principal=User:tool, host=*, operation=WRITE, permissionType=ALLOW)",
  );
});

async function runOnHoldfast(): Promise<Transcript> {
  const listeners = "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0";
  const broker = await createBroker({ config: { ...CONFIG, listeners, "node.id": 1 } });
  return run(broker.listeners[0]!.port, broker.listeners[1]!.port).finally(() => broker.close());
}

async function runOnKafka(folder: string): Promise<Transcript> {
  const listeners = [{ name: "SASL_PLAINTEXT" }];
  const node = await KafkaProcess.create({ folder, properties: CONFIG, listeners });
  return run(node.port, node.portOf("SASL_PLAINTEXT"));
}

async function run(adminPort: number, userPort: number): Promise<Transcript> {
  const admin = await connectTo(adminPort);
  const toolOutput = await runTool(admin, adminPort);
  const clients = new Map<string, Connection>();
  for (const [user, rights] of Object.entries(USERS)) {
    await grant(
      admin,
      ...rights.map((right) => ({ ...allow(user, right, "own"), resourcePatternType: 4 })),
    );
    clients.set(user, await logIn(await connectTo(userPort), user));
  }
  const requests = new Requests();
  const outcomes = [];
  for (const [index, usage] of USAGES.entries()) {
    const names = [`own${index}`, `secret${index}`, `absent${index}`, `own-absent${index}`];
    // Once the broker serves these topics, it has also applied every earlier change of the metadata.
    await requests.createResources(admin, names.slice(0, 2), until);
    const outcome = new Map<string, string[]>();
    const versions = await servedVersions(admin, usage);
    for (const [user, client] of clients) {
      for (const version of versions.toReversed()) {
        const response = await requests
          .send(client, usage, version, names)
          .catch((cause: unknown) => {
            throw new Error(`${usage.api.name} v${version} as ${user} failed`, { cause });
          });
        const isEmpty = usage.isEmpty?.(response) === true;
        outcome.set(`v${version} ${user}`, [
          ...outcomeOf(response, requests).sort(),
          ...(isEmpty ? ["empty"] : []),
        ]);
      }
    }
    outcomes.push(outcome);
  }
  for (const client of [admin, ...clients.values()]) client.close();
  return { outcomes, toolOutput };
}

/** Lists a response's denials and authorized operations, each after the names and ids that lead to it. */
function outcomeOf(struct: unknown, requests: Requests, outer = ""): string[] {
  if (typeof struct !== "object" || struct === null) return [];
  const fields: [string, unknown][] = Object.entries(struct);
  // Topic ids are random, so replace each with its topic's name.
  const nameOf = ([field, value]: [string, unknown]): string => {
    if (field !== "topicId" || value === ZERO_UUID) return String(value);
    return [...requests.topicIds].find(([, id]) => id === value)?.[0] ?? "another id";
  };
  const names = fields.filter(([field]) => NAME_FIELD.test(field)).map(nameOf);
  const path = `${outer}/${names.join()}`;
  return fields.flatMap(([field, value]) => {
    if (Array.isArray(value)) return value.flatMap((entry) => outcomeOf(entry, requests, path));
    if (/authorizedOperations$/i.test(field)) return `${path} operations ${String(value)}`;
    return denialsIn({ [field]: value }).map((error) => `${path} ${field} ${error}`);
  });
}

async function runTool(admin: Connection, port: number): Promise<string[][]> {
  const tools = new KafkaTools({ bootstrap: `127.0.0.1:${port}` });
  const acls = "--allow-principal User:tool --topic app- --resource-pattern-type prefixed";
  const steps = [
    [`--add --producer --consumer --group app- ${acls}`, 5],
    ["--list --topic app-orders --resource-pattern-type match", 5],
    [`--remove --force --operation Write ${acls}`, 4],
  ] as const;
  const outputs = [];
  for (const [command, aclCount] of steps) {
    outputs.push(
      (await tools.run("kafka-acls", command.split(" ")))
        .split("\n")
        .map((line) => line.replaceAll(/^ | $/g, ""))
        .sort(),
    );
    await until(async () => {
      const { resources } = await admin.request(APIS.describeAcls, 3, ANY_ACL);
      return resources.flatMap((resource) => resource.acls).length === aclCount;
    }, `the broker has ${aclCount} ACLs`);
  }
  return outputs;
}
