import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import { runProgram } from "../../support/programs.ts";
import { until } from "../../support/until.ts";
import { docker } from "./containers.ts";

const BOOTSTRAP = "--bootstrap-server localhost:9092";

describe.skipIf(inject("dockerProblem") !== "")("commands for Kafka's images", () => {
  let container: string;

  function exec(command: string): ReturnType<typeof runProgram> {
    return runProgram("docker", ["exec", container, "sh", "-c", command]);
  }

  beforeAll(async () => {
    // Start the broker as set-ups for Confluent's image do.
    const start = "echo > /etc/confluent/docker/ensure && /etc/confluent/docker/run";
    container = (await docker("run", "--detach", "holdfast", "sh", "-c", start)).trim();
    await until(
      async () => (await exec("/opt/holdfast/docker/health.sh")).exitCode === 0,
      "the broker is ready",
    );
  });

  afterAll(() => docker("rm", "--force", "--volumes", container));

  test.for([
    "nc -z localhost 9092",
    `/opt/kafka/bin/kafka-broker-api-versions.sh ${BOOTSTRAP}`,
    `./opt/kafka/bin/kafka-broker-api-versions.sh ${BOOTSTRAP}`,
    `kafka-broker-api-versions ${BOOTSTRAP}`,
    `/bin/kafka-topics ${BOOTSTRAP} --list`,
  ])("the health check passes: %s", async (command) => {
    expect(await exec(command)).toMatchObject({ exitCode: 0 });
  });

  test("an init container creates a topic", async () => {
    const create = `/opt/kafka/bin/kafka-topics.sh ${BOOTSTRAP} --create --topic orders --partitions 3`;
    const options = ["--rm", "--network", `container:${container}`];
    expect(await docker("run", ...options, "holdfast", ...create.split(" "))).toBe(
      "Created topic orders.\n",
    );
    const { stdout } = await exec(`kafka-topics ${BOOTSTRAP} --describe --topic orders`);
    expect(stdout).toContain("Partition: 2\tLeader: 1");
  });

  test.for([
    ["/opt/kafka/bin/kafka-configs.sh", /kafka-configs.*apache\/kafka/],
    ["kafka-configs", /kafka-configs.*apache\/kafka/],
    ["kafka-storage format", /kafka-storage.*Remove this call/],
    ["cub kafka-ready", /cub.*To wait for a broker/],
  ] as const)("%s fails with a remedy", async ([script, message]) => {
    const { exitCode, stderr } = await exec(`${script} ${BOOTSTRAP}`);
    expect(exitCode).toBe(1);
    expect(stderr).toMatch(message);
  });
});
