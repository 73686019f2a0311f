import { describe, expect, inject, test } from "vitest";
import { activeControllerOf } from "../kill/active-controller.ts";
import { expectNothingLost, PLAN, printReport } from "../kill/cluster-report.ts";
import { killClusterRounds, type Round } from "../kill/cluster-rounds.ts";
import { checkRecords, checkTopics } from "../../support/console-checks.ts";
import { startConsole } from "../../support/console-client.ts";
import { kafkaClient } from "../../support/kafkajs-log.ts";
import { outputOf } from "../../support/programs.ts";
import { until } from "../../support/until.ts";
import { Containers, docker, shellIn } from "./containers.ts";

const EXAMPLE = ["examples/orders.mjs", "--orders", "20"];

async function expectOrders(output: Promise<string>): Promise<void> {
  const lines = (await output).trimEnd().split("\n");
  expect(JSON.parse(lines.at(-1)!)).toEqual({ sent: 20, handled: 20 });
}

describe.skipIf(inject("dockerProblem") !== "")("docker/compose.yaml", () => {
  test("runs the example from the host and from a container on the same network", async () => {
    await Containers.with({}, async (containers) => {
      await containers.start();
      const { name, bootstrap } = containers;
      const inside = ["--bootstrap", "node-1:19092", "--topic", "orders-inside"];
      await Promise.all([
        expectOrders(outputOf(process.execPath, [...EXAMPLE, "--bootstrap", bootstrap])),
        expectOrders(
          docker(
            ...["run", "--rm", "--network", name, "--volume", `${process.cwd()}:/holdfast:ro`],
            ...["--workdir", "/holdfast", "node:26-trixie-slim", "node", ...EXAMPLE, ...inside],
          ),
        ),
      ]);
      await containers.close();
      expect(await containers.exitCodes()).toEqual([0, 0, 0]);
    });
  });

  test("lets kafka-console-share-consumer read what kafkajs has written", async () => {
    await Containers.with({}, async (containers) => {
      await containers.start();
      const producer = kafkaClient(...containers.bootstrap.split(",")).producer({
        idempotent: true,
      });
      await producer.connect();
      const values = ["one teapot", "two cups", "three spoons"];
      const messages = values.map((value) => ({ partition: 0, value }));
      await producer.send({ topic: "jobs", messages }).finally(() => producer.disconnect());
      const output = await shellIn(
        `${containers.name}-node-1-1`,
        `at="--bootstrap-server node-1:19092 --group workers"
        kafka-configs $at --alter --add-config share.auto.offset.reset=earliest > /dev/null
        kafka-console-share-consumer $at --topic jobs --max-messages 3`,
      );
      expect(output.trimEnd().split("\n")).toEqual(values);
    });
  });

  test("has a console that manages it, and follows the kill and the return of a leader", async () => {
    await Containers.with({}, async (containers) => {
      await containers.start();
      const { api } = await startConsole(containers.bootstrap);
      await api.until("overview", {}, ({ nodes }) => {
        expect(nodes.map(({ isOnline }) => isOnline)).toEqual([true, true, true]);
      });
      await checkTopics(api, "holdfast");
      await checkRecords(api, kafkaClient(...containers.bootstrap.split(",")));

      const id = { topic: "browsed", partition: 0 };
      const before = await api.readAll({ ...id, from: "newest" });
      const { leader } = await api.call("partition", id);
      await containers.kill9([leader!]);
      await api.until("partition", id, (now) => {
        expect(now).toMatchObject({ isCurrent: true, problems: ["under-replicated"] });
        expect(now.isr).not.toContain(leader);
      });
      expect(await api.readAll({ ...id, from: "newest" })).toEqual(before);
      await containers.start([leader!]);
      await api.until(
        "partitions",
        { problem: "any" },
        (page) => page.isComplete && page.total === 0,
      );
    });
  });

  test("loses and duplicates no acked record, and replicas converge, when leaders are killed, paused and disconnected", async () => {
    await Containers.with({}, async (containers) => {
      const { pause, disconnect } = containers;
      const rounds: readonly Round[] = [
        { victim: "leader" },
        { victim: "leader", fault: pause },
        { victim: "controller" },
        { victim: "leader", fault: disconnect },
        { victim: "follower" },
      ];
      const report = await killClusterRounds(containers, { ...PLAN, rounds });
      printReport("containers", report);
      expectNothingLost(report, rounds.length);
      expect(await containers.exitCodes()).toEqual([0, 0, 0]);
    });
  });

  test("fences the broker of a killed active controller without waiting for its session to expire", async () => {
    await Containers.with({}, async (containers) => {
      await containers.start();
      // The example's writes show that the cluster has formed.
      await expectOrders(
        outputOf(process.execPath, [...EXAMPLE, "--bootstrap", containers.bootstrap]),
      );
      const controllerId = await activeControllerOf(containers);
      await containers.kill9([controllerId]);
      const fencing = new RegExp(`"brokerId":${controllerId},.*Fenced a broker because ([^"]*)`);
      const reason = async () => fencing.exec(await containers.logs())?.[1];
      await until(async () => (await reason()) !== undefined, "the broker is fenced");
      expect(await reason()).toBe("it is disconnected and cannot be reached");
    });
  });

  test("loses no acked record in power losses with flush.messages=1", async () => {
    const environment = {
      KAFKA_HOLDFAST_DISK_PAGE_CACHE: "process",
      KAFKA_LOG_FLUSH_INTERVAL_MESSAGES: 1,
    };
    await Containers.with(environment, async (containers) => {
      const rounds: readonly Round[] = [{ victim: "leader" }, { victim: "all" }];
      const report = await killClusterRounds(containers, { ...PLAN, rounds });
      printReport("containers with power loss", report);
      expectNothingLost(report, rounds.length);
    });
  });
});
