// The commands with which people start a broker in Apache's and Confluent's images, and the scripts that must fail.
import { readFileSync } from "node:fs";
import { describe, expect, inject, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { ignore } from "../../../src/base/ignore.ts";
import { codeBlocksOf } from "../../support/markdown.ts";
import { runProgram } from "../../support/programs.ts";
import { until } from "../../support/until.ts";
import { docker, shellIn } from "./containers.ts";

const CLUSTER_ID = "c3RhcnQtY29tbWFuZHMtMQ";
const QUICK_START = "/opt/kafka/config/server.properties";
const FORMAT = `kafka-storage format -t ${CLUSTER_ID} -c ${QUICK_START}`;
const AT = "--bootstrap-server localhost:9092";
const HEALTH = "/opt/holdfast/docker/health.sh";

/** One node whose client listener needs SCRAM. */
const SCRAM_NODE = {
  KAFKA_NODE_ID: "1",
  KAFKA_PROCESS_ROLES: "broker,controller",
  KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
  KAFKA_CONTROLLER_QUORUM_VOTERS: "1@localhost:9093",
  KAFKA_LISTENERS: "SASL_PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093",
  KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: "SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
  KAFKA_INTER_BROKER_LISTENER_NAME: "SASL_PLAINTEXT",
  KAFKA_SASL_ENABLED_MECHANISMS: "SCRAM-SHA-512",
};
const SCRAM_LOGIN =
  'org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="a secret";';

const DURABILITY_LINES = {
  kafka: /acks do not wait for fsync.*failure handling is Kafka's/,
  durable: /every ack waits for fsync.*failure handling is Holdfast's/,
  "Holdfast's failure handling": /acks do not wait for fsync.*failure handling is Holdfast's/,
};

/** Starts a container, and returns a function that runs a command in it, once the broker is ready. */
async function start(command: string, variables: Record<string, string> = {}) {
  const env = Object.entries(variables).map((pair) => `--env=${pair.join("=")}`);
  const id = (await docker("run", "--detach", ...env, "holdfast", "sh", "-ec", command)).trim();
  onTestFinished(async ({ task }) => {
    if (task.result?.state === "fail") console.error(await runProgram("docker", ["logs", id]));
    await docker("rm", "--force", "--volumes", id);
  });
  // It rejects at once if the container has exited.
  const untilReady = () => shellIn(id, `until ${HEALTH}; do sleep 0.2; done`);
  await untilReady();
  return { id, untilReady, shell: (text: string) => shellIn(id, text) };
}

describe.skipIf(inject("dockerProblem") !== "")("start commands", () => {
  test("Kafka's quick start makes the broker process 1, with its file and overrides, and not the variables", async () => {
    const { id, shell, untilReady } = await start(
      `/opt/kafka/bin/kafka-storage.sh format --standalone --ignore-formatted -t $(kafka-storage random-uuid) -c ${QUICK_START}
      exec /opt/kafka/bin/kafka-server-start.sh ${QUICK_START} --override num.partitions=4`,
      { KAFKA_NODE_ID: "7" },
    );
    await shell(`kafka-topics ${AT} --create --topic orders`);
    const describeTopic = `./opt/kafka/bin/kafka-topics.sh ${AT} --describe`;
    expect(await shell(describeTopic)).toContain("Partition: 3\tLeader: 1");
    expect(await shell(`kafka-storage info -c ${QUICK_START}`)).toContain("node.id=1");

    await runProgram("docker", ["exec", id, "kafka-server-stop"]); // The container may exit first.
    expect(await docker("wait", id)).toBe("0\n");
    await docker("start", id); // Only the first format counts.
    await untilReady();
    expect(await shell(describeTopic)).toContain("Partition: 3\tLeader: 1");
  });

  const run = "/etc/kafka/docker/run";
  const confluentRun = "/etc/confluent/docker/run";
  const serverStart = `${FORMAT}; kafka-server-start ${QUICK_START}`;
  const mounted = `cp ${QUICK_START} /mnt/shared/config; ${run}`;
  const setInFile = (line: string) => `echo '${line}' >> ${QUICK_START};`;

  test.for([
    [run, "kafka"],
    [`KAFKA_NODE_ID=1 KAFKA_HOLDFAST_PROFILE= ${run}`, "kafka"],
    [mounted, "kafka"],
    [`${FORMAT}; ${run} ${QUICK_START}`, "kafka"],
    [serverStart, "kafka"],
    [confluentRun, "kafka"],
    [`KAFKA_HOLDFAST_PROFILE=durable ${run}`, "durable"],
    [`KAFKA_HOLDFAST_PROFILE=durable ${confluentRun}`, "durable"],
    [`export KAFKA_HOLDFAST_PROFILE=durable; ${serverStart}`, "durable"],
    [`${setInFile("holdfast.profile=durable")} ${mounted}`, "durable"],
    [`${setInFile("holdfast.profile=durable")} KAFKA_HOLDFAST_PROFILE= ${mounted}`, "durable"],
    [`${setInFile("holdfast.profile : durable")} ${serverStart}`, "durable"],
    [`${run} --override holdfast.profile=durable`, "durable"],
    [`KAFKA_HOLDFAST_FAILURE_HANDLING=holdfast ${run}`, "Holdfast's failure handling"],
    [
      `${setInFile("holdfast.failure.handling=holdfast")} ${mounted}`,
      "Holdfast's failure handling",
    ],
  ] as const)("%s starts a node with: %s", async ([command, mode]) => {
    const { id } = await start(command);
    const logs = () => docker("logs", id);
    await until(
      async () => (await logs()).includes("Durability:"),
      "the node has logged its durability",
      logs,
    );
    expect(await logs()).toMatch(DURABILITY_LINES[mode]);
  });

  test("a controller-only node logs Kafka's message that it has started", async () => {
    const { id } = await start(`exec ${run}`, {
      KAFKA_NODE_ID: "1",
      KAFKA_PROCESS_ROLES: "controller",
      KAFKA_CONTROLLER_QUORUM_VOTERS: "1@localhost:9093",
      KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
      KAFKA_LISTENERS: "CONTROLLER://:9093",
    });
    const logs = () => docker("logs", id);
    await until(async () => (await logs()).includes("Kafka Server started"), "it is logged", logs);
  });

  test("kafka-server-start -daemon returns, and kafka-server-stop ends the daemon", async () => {
    const { shell } = await start(
      `${FORMAT}; kafka-server-start -daemon ${QUICK_START}; sleep infinity`,
    );
    expect(await shell("nc -z localhost 9092; cat /opt/kafka/logs/server.log")).not.toBe("");
    await shell("kafka-server-stop; while nc -z localhost 9092; do sleep 0.1; done");
  });

  test("Confluent's run works without any variable", async () => {
    const { shell } = await start("echo > /etc/confluent/docker/ensure; /etc/confluent/docker/run");
    expect(await shell(`/bin/kafka-cluster cluster-id ${AT}`)).toContain("5L6g3nShT-eMCtK--X86sw");
  });

  test("one node of Bitnami's, converted as the guide says, serves a group and a transaction", async () => {
    const { text } = codeBlocksOf("docs/broker/docker.md").find((block) =>
      block.text.includes("KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR"),
    )!;
    const { shell } = await start(`exec ${run}`, {
      KAFKA_NODE_ID: "0",
      KAFKA_PROCESS_ROLES: "controller,broker",
      KAFKA_CONTROLLER_QUORUM_VOTERS: "0@localhost:9093",
      KAFKA_CONTROLLER_LISTENER_NAMES: "CONTROLLER",
      KAFKA_LISTENERS: "PLAINTEXT://localhost:9092,CONTROLLER://:9093",
      ...(parse(text) as Record<string, string>),
    });
    const output = await shell(`kafka-topics ${AT} --create --topic orders
      echo grüße > /tmp/payload
      kafka-producer-perf-test ${AT} --topic orders --payload-file /tmp/payload --num-records 1 --throughput -1 --transactional-id shop
      kafka-console-consumer ${AT} --topic orders --from-beginning --max-messages 1 --isolation-level read_committed`);
    expect(output).toMatch(/^grüße$/m);
  });

  test("Confluent's run works as any user, and rejects the volume of another cluster", async () => {
    const script = `CLUSTER_ID=${CLUSTER_ID} /etc/confluent/docker/run &
      until ${HEALTH}; do sleep 0.2; done; kafka-server-stop; wait
      CLUSTER_ID=$(kafka-storage random-uuid) /etc/confluent/docker/run`;
    const args = ["run", "--rm", "--user=1234:1234", "holdfast", "sh", "-c", script];
    const { exitCode, stdout, stderr } = await runProgram("docker", args);
    expect(exitCode).not.toBe(0);
    expect(stdout + stderr).toContain(`belongs to cluster ${CLUSTER_ID}`);
  });

  test("commands that are appended to Confluent's scripts set a config, the cluster id and a SCRAM user", async () => {
    const format = `kafka-storage format -g --cluster-id=${CLUSTER_ID} -c /etc/kafka/kafka.properties`;
    const { shell } = await start(
      `cd /etc/confluent/docker
      install -m 644 /dev/null /etc/kafka/kafka.properties
      echo 'echo num.partitions=2 >> /etc/kafka/kafka.properties' >> configure
      echo '${format} --add-scram "SCRAM-SHA-512=[name=admin,password=a secret]"' >> ensure
      exec ./run`,
      SCRAM_NODE,
    );
    await shell(`cd /tmp
      printf '%s\\n' security.protocol=SASL_PLAINTEXT sasl.mechanism=SCRAM-SHA-512 > sasl
      { cat sasl; echo 'sasl.jaas.config=${SCRAM_LOGIN}'; } > login
      echo 'KafkaClient { ${SCRAM_LOGIN} };' > jaas.conf
      ub kafka-ready -b localhost:9092 -c login 1 60
      kafka-topics ${AT} --command-config login --create --topic orders`);

    const options = "-javaagent:/absent.jar -Djava.security.auth.login.config=/tmp/jaas.conf";
    const topics = `KAFKA_OPTS='${options}' kafka-topics ${AT} --command-config /tmp/sasl --describe`;
    expect(await shell(topics)).toContain("PartitionCount: 2");
    expect(await shell("cat /var/lib/kafka/data/meta.properties")).toContain(CLUSTER_ID);

    expect(await shell("grep -rl 'a secret' /var/lib/kafka || [ $? = 1 ]")).toBe("");
    const files = "/var/lib/kafka/data/holdfast-format.properties /etc/kafka/kafka.properties";
    expect(await shell(`stat --format %a ${files}`)).toBe("600\n600\n");
  });

  test.for([
    { users: "no users", broker: "1001", options: [] },
    { users: "a user", broker: "appuser", options: ["-S", "SCRAM-SHA-512=[name=a,password=b]"] },
  ])(
    "a format by root with $users counts for a broker of user $broker on the same volume",
    async ({ broker, options }) => {
      const volume = (await docker("volume", "create")).trim();
      onTestFinished(() => docker("volume", "rm", volume).then(ignore));
      const mount = `--volume=${volume}:/var/lib/kafka/data`;
      const format = `kafka-storage format -t ${CLUSTER_ID} -c /opt/holdfast/docker/node.properties`;
      await docker(
        "run",
        "--rm",
        "--user=root",
        mount,
        "holdfast",
        ...format.split(" "),
        ...options,
      );

      const id = (await docker("run", "--detach", `--user=${broker}`, mount, "holdfast")).trim();
      onTestFinished(() => docker("rm", "--force", id).then(ignore));
      await shellIn(id, `until ${HEALTH}; do sleep 0.2; done`);
      expect(await shellIn(id, "cat /var/lib/kafka/data/meta.properties")).toContain(CLUSTER_ID);
    },
  );

  test("the tools run under the Helm chart's security settings", async () => {
    const restricted = ["--read-only", "--cap-drop=ALL", "--security-opt=no-new-privileges"];
    const id = (await docker("run", "--detach", ...restricted, "holdfast")).trim();
    onTestFinished(() => docker("rm", "--force", "--volumes", id).then(ignore));
    await shellIn(id, "cub kafka-ready 1 120 -b localhost:9092");
    expect(await shellIn(id, `kafka-topics ${AT} --create --topic orders`)).toContain("Created");
  });

  test("a tool starts from the archive of classes", async () => {
    // Otherwise the JVM would ignore an archive that does not match the jars.
    const required = "--env=JDK_JAVA_OPTIONS=-Xshare:on";
    expect(await docker("run", "--rm", required, "holdfast", "kafka-topics", "--version")).toMatch(
      /^4\./,
    );
  });

  const unsupported = readFileSync("docker/kafka/unsupported.txt", "utf8").matchAll(
    /^(\w\S+) +(.+)/gm,
  );

  test.for([
    ...Array.from(unsupported, ([, name, remedy]) => [`/opt/kafka/bin/${name}.sh`, remedy!]),
    ["kafka-run-class kafka.tools.GetOffsetShell", "Use kafka-get-offsets"],
    ["kafka-run-class org.apache.kafka.tools.JmxTool", "/metrics"],
    ["kafka-run-class kafka.Kafka /absent", "Cannot read the config file /absent"],
    ["kafka-run-class -Dx=y kafka.Kafka /absent", "Cannot read the config file /absent"],
    [
      `${FORMAT}; kafka-server-start ${QUICK_START} --override log.dirs=/tmp/other`,
      "/tmp/other is not formatted",
    ],
    [`${FORMAT} --add-scram nonsense`, "--add-scram is invalid"],
    [`${FORMAT} --add-scram ''`, "--add-scram needs a value"],
    [`sed -i /quorum/d ${QUICK_START}; ${FORMAT} --no-initial-controllers`, "names no controller"],
    [`sed -i s/=localhost:9093/=other:9093/ ${QUICK_START}; ${FORMAT} -s`, "no other controller"],
    ["kafka-server-stop", "No kafka server to stop"],
    [`${FORMAT} --initial-controllers 1@a:9093:id`, "controller.quorum.voters"],
    [`${FORMAT} --release-version 3.9`, "Remove it"],
    [`${FORMAT} && ${FORMAT}`, "already formatted"],
    [
      `echo controller.quorum.bootstrap.servers=a:1,b:1 >> ${QUICK_START}; ${FORMAT} -s`,
      "no other controller",
    ],
    [`kafka-storage format -c ${QUICK_START}`, "needs --cluster-id"],
    ["cub zk-ready zookeeper:2181 30", "only the command kafka-ready"],
    ["cub kafka-ready -b localhost:9092 1 1", "Fewer than 1 brokers responded"],
  ])("%s fails with a remedy", async ([command = "", remedy]) => {
    const result = await runProgram("docker", ["run", "--rm", "holdfast", "sh", "-c", command]);
    expect(result).toMatchObject({
      exitCode: 1,
      stderr: expect.stringContaining(remedy!) as string,
    });
  });
});
