import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, expect, inject, test } from "vitest";
import { AckLog } from "../kill/ack-log.ts";
import { auditPlain, readLog } from "../kill/audit.ts";
import { freePorts } from "../../support/ports.ts";
import { withTemporaryFolder } from "../../support/broker-process.ts";
import { kafkaClient, readTopic } from "../../support/kafkajs-log.ts";
import { runProgram } from "../../support/programs.ts";
import { spawnPython } from "../../support/python.ts";
import { until } from "../../support/until.ts";
import { docker, shellIn, untilServing } from "./containers.ts";

const TOPIC = "orders";
const DATA = "/var/lib/kafka/data";
/** The variables without which Apache Kafka does not start. */
const KRAFT = [
  "KAFKA_NODE_ID=1",
  "KAFKA_PROCESS_ROLES=broker,controller",
  "KAFKA_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093",
  "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER",
  "KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:9093",
];

/** Runs `use` against one container that is published on a free host port. */
async function withContainer(
  options: readonly string[],
  use: (container: string, bootstrap: string) => Promise<void>,
): Promise<void> {
  const [port = 0] = await freePorts(1);
  const advertised = `KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:${port}`;
  const published = ["--publish", `127.0.0.1:${port}:${port}`, "--env", advertised];
  const id = await docker("run", "--detach", ...published, ...options, "holdfast");
  const container = id.trim();
  try {
    await untilServing(port);
    await use(container, `localhost:${port}`);
  } finally {
    await docker("rm", "--force", "--volumes", container);
  }
}

function inspect(container: string, format: string): Promise<string> {
  return docker("inspect", "--format", format, container).then((text) => text.trim());
}

// A container that names no profile has the image's default, the kafka profile.
describe.skipIf(inject("dockerProblem") !== "")("Docker image", () => {
  test("runs without config as a non-root user, becomes healthy, and keeps its data after a kill", async () => {
    await withContainer([], async (container, bootstrap) => {
      const kafka = kafkaClient(bootstrap);
      const producer = kafka.producer();
      await producer.connect();
      await producer.send({ topic: TOPIC, messages: [{ value: "kept" }] });
      await producer.disconnect();
      await until(
        async () => (await inspect(container, "{{.State.Health.Status}}")) === "healthy",
        "the container is healthy",
      );
      expect(await docker("exec", container, "id", "-u")).toBe("1000\n");
      await docker("kill", "--signal", "KILL", container);
      await docker("start", container);
      await untilServing(Number(bootstrap.split(":")[1]));
      expect(await readTopic(kafka, TOPIC)).toMatchObject([{ value: "kept" }]);
      await docker("stop", container);
      expect(await inspect(container, "{{.State.ExitCode}}")).toBe("0");
    });
  });

  test("has the user, the writable directories and the process tools of Apache Kafka's image", async () => {
    const options = [
      "--user=appuser:appuser",
      "--env=KAFKA_LOG_DIRS=/var/lib/kafka/a,/opt/kafka/b",
    ];
    await withContainer(options, async (container) => {
      expect(await shellIn(container, "echo $(id -un) $(id -u):$(id -g) ~")).toBe(
        "appuser 1000:1000 /home/appuser\n",
      );
      const directories =
        "~ /etc/kafka/{,docker,secrets} /mnt/shared/config /opt/kafka/{bin,config,libs} /usr/logs";
      await shellIn(container, `for directory in ${directories}; do touch $directory/new; done`);
      expect(await docker("exec", container, "ps", "-o", "args=", "1")).toContain("bin/broker");
      await docker("exec", container, "kill", "-0", "1");
    });
  });

  test("has a writable working directory, in which any user can call ./opt/kafka/bin", async () => {
    await docker("run", "--rm", "holdfast", "touch", "plan.json");
    const tool = ["./opt/kafka/bin/kafka-storage.sh", "random-uuid"];
    expect(await docker("run", "--rm", "--user=1234:1234", "holdfast", ...tool)).toMatch(
      /^\S{22}$/m,
    );
  });

  test("reads a mounted server.properties, and environment variables override it", async () => {
    await withTemporaryFolder(async (folder) => {
      const file = join(folder, "server.properties");
      const properties = ["node.id=7", "offsets.topic.replication.factor=1", "num.partitions=3"];
      await writeFile(file, [...properties, "log.dirs=/tmp/mine", ""].join("\n"));
      const mounted = ["--volume", `${file}:/mnt/shared/config/server.properties:ro`];
      const options = [...mounted, "--env", "KAFKA_NUM_PARTITIONS=5"];
      await withContainer(options, async (container, bootstrap) => {
        const admin = kafkaClient(bootstrap).admin();
        await admin.connect();
        await admin.createTopics({ topics: [{ topic: TOPIC }] });
        const [topic] = (await admin.fetchTopicMetadata({ topics: [TOPIC] })).topics;
        await admin.disconnect();
        expect(topic!.partitions.map(({ leader }) => leader)).toEqual([7, 7, 7, 7, 7]);
        expect(await docker("exec", container, "cat", "/tmp/mine/meta.properties")).toContain(
          "node.id=7",
        );
      });
    });
  });

  test.for<[string, readonly string[], readonly string[]]>([
    ["no config", ["KAFKA_HEAP_OPTS=-Xmx1g"], ["log.dirs is not set"]],
    ["a quorum without log.dirs", KRAFT, ["log.dirs is not set"]],
    ["log.dirs without a quorum", [`KAFKA_LOG_DIRS=${DATA}`], ["would not start"]],
    ["a complete config", [...KRAFT, `KAFKA_LOG_DIRS=${DATA}`], []],
  ])(
    "warns of just what Apache Kafka's image would do worse with %s",
    async ([, variables, expected]) => {
      // The invalid log level makes the broker exit after the entry point has run.
      const options = [...variables, "KAFKA_HOLDFAST_LOG_LEVEL=invalid"].flatMap((each) => [
        "--env",
        each,
      ]);
      const { exitCode, stderr } = await runProgram("docker", [
        "run",
        "--rm",
        ...options,
        "holdfast",
      ]);
      expect(exitCode).toBe(78);
      expect(stderr.match(/^WARN .*/gm) ?? []).toEqual(
        expected.map((text): unknown => expect.stringContaining(text)),
      );
    },
  );

  test("with the durable profile, stops acknowledging on a full volume, resumes when space is freed, and loses nothing", async () => {
    const small = `type=tmpfs,destination=${DATA},tmpfs-size=33554432,tmpfs-mode=1777`;
    const options = ["--mount", small, "--env", "KAFKA_HOLDFAST_PROFILE=durable"];
    await withContainer(options, async (container, bootstrap) => {
      const producer = spawnPython("test/e2e/kill/producer.py", bootstrap, TOPIC, "500");
      const acks = new AckLog(producer);
      try {
        await until(() => acks.count > 500, "records are acknowledged");
        const filler = `${DATA}/filler`;
        await docker("exec", container, "sh", "-c", `cat /dev/zero > ${filler} || true`);
        await until(
          async () => (await docker("logs", container)).includes("full"),
          "the broker logs that the disk is full",
        );
        const ackedWhileFull = acks.count;
        await docker("exec", container, "rm", filler);
        await until(() => acks.count > ackedWhileFull + 500, "records are acknowledged again");
        producer.stdin.end();
        expect(await acks.finished).toMatchObject({ failed: 0, isCrashed: false });
        const report = auditPlain(acks.offsets, await readLog(bootstrap, TOPIC), 0);
        expect(report).toMatchObject({ lost: [], duplicated: [] });
        expect(await inspect(container, "{{.State.Running}} {{.RestartCount}}")).toBe("true 0");
      } finally {
        producer.kill("SIGKILL");
      }
    });
  });
});
