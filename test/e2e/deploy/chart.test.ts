import { afterAll, beforeAll, describe, expect, inject, test } from "vitest";
import { retryUntilSuccess, until } from "../../support/until.ts";
import { Kubernetes, MACHINES } from "./kubernetes.ts";
import { CHART, Release } from "./release.ts";

const NODE_IDS = [0, 1, 2];
const NO_LOSS = { errors: [], lost: [], duplicated: [] };
const canRun = inject("dockerProblem") === "" && inject("kubernetesProblem") === "";

interface NetworkPolicySpec {
  readonly podSelector: { readonly matchLabels: Record<string, string> };
  readonly ingress: { readonly ports: { readonly port: number }[]; readonly from?: unknown }[];
}

describe.skipIf(!canRun)("the Helm chart on a real Kubernetes cluster", () => {
  let cluster: Kubernetes;
  let release: Release;

  beforeAll(async () => {
    cluster = await Kubernetes.start();
    for (const machine of MACHINES) await cluster.addVolume(machine, `volume-${machine}`);
    release = await Release.install(cluster, "kafka", "minReadySeconds=5");
  });

  afterAll(() => cluster.close());

  /** Runs a Helm command on the chart with the given values. */
  function helm(command: string, values: object, ...args: readonly string[]): Promise<string> {
    return cluster.run(["helm", command, CHART, "--values", "-", ...args], JSON.stringify(values));
  }

  test.each([
    { name: "the defaults", values: {} },
    {
      name: "every option",
      values: {
        replicas: 5,
        clusterId: "4L6g3nShT-eMCtK--X86sw",
        imagePullSecrets: [{ name: "registry" }],
        storage: { size: "1Ti", className: "fast" },
        rack: { enabled: false },
        antiAffinity: "preferred",
        nodeSelector: { pool: "brokers" },
        tolerations: [{ key: "brokers", operator: "Exists" }],
        priorityClassName: "high",
        podAnnotations: { "prometheus.io/port": "9644" },
        podLabels: { team: "orders" },
        networkPolicy: {
          clientsFrom: [{ podSelector: { matchLabels: { app: "shop" } } }],
          metricsFrom: [{ namespaceSelector: {} }],
        },
      },
    },
  ])("passes helm lint and the API server's validation with $name", async ({ values }) => {
    expect(await helm("lint", values, "--strict")).toContain("0 chart(s) failed");
    const manifests = await helm("template", values, "--namespace", "kafka");
    // A pod template that violates the namespace's security standard only causes a warning.
    const strict = ["--dry-run=server", "--validate=strict", "--warnings-as-errors"];
    const output = await cluster.run(["kubectl", "create", ...strict, "--filename=-"], manifests);
    expect(output).toContain("statefulset.apps/release-name-holdfast created");
  });

  test("writes configs as the broker reads them", async () => {
    const config = { "log.retention.ms": 604_800_000, "controller.quorum.auto.join.enable": false };
    const manifests = await helm("template", { config });
    expect(manifests).toContain("log.retention.ms=604800000\n");
    expect(manifests).toContain("controller.quorum.auto.join.enable=false\n");
  });

  test("rejects values that would break the cluster", async () => {
    await expect(helm("template", { replicas: 2 })).rejects.toThrow("must be one of 1, 3, 5");
    await expect(helm("template", { replica: 3 })).rejects.toThrow("'replica' not allowed");
    await expect(helm("template", { config: { "log.dirs": "/data" } })).rejects.toThrow(
      "The chart sets log.dirs itself",
    );
    await expect(release.upgrade("replicas=1")).rejects.toThrow("`replicas` cannot change");
  });

  test("admits only the nodes to the controller port", async () => {
    const text = await release.kubectl("get", "networkpolicy", "holdfast", "--output", "json");
    const { spec } = JSON.parse(text) as { spec: NetworkPolicySpec };
    const rules = spec.ingress.filter(({ ports }) => ports.some(({ port }) => port === 9093));
    expect(rules.map(({ from }) => from)).toEqual([[{ podSelector: spec.podSelector }]]);
    const selector = Object.entries(spec.podSelector.matchLabels).map((label) => label.join("="));
    const pods = await release.kubectl("get", "pods", "-l", selector.join(","), "--output", "name");
    expect(pods).toBe("pod/holdfast-0\npod/holdfast-1\npod/holdfast-2\n");
  });

  test("runs one durable node per machine, with the machine's zone as its rack", async () => {
    expect(await release.underLoad(() => Promise.resolve())).toMatchObject(NO_LOSS);
    const { racks } = await release.untilInSync(3);
    const pods = await Promise.all(NODE_IDS.map((nodeId) => release.podOf(nodeId)));
    expect(new Set(pods.map(({ machine }) => machine))).toEqual(new Set(MACHINES));
    expect(Object.values(racks)).toEqual(pods.map(({ machine }) => `zone-${machine}`));
    expect(await release.kubectl("logs", "holdfast-0")).toMatch(
      /acks=all requires 2 in-sync replicas.*every ack waits for fsync/,
    );
  });

  test("loses no acknowledged record when each machine crashes and its node returns at a new address", async () => {
    const report = await release.underLoad(async (moreAcks) => {
      // One of the three is the leader and one the active controller. Writes continue during each
      // later crash only if the previous node is back in the ISR and in the quorum.
      for (const nodeId of NODE_IDS) {
        const before = await release.podOf(nodeId);
        await cluster.crashMachine(before.machine);
        expect((await release.untilInSync(2)).isr).not.toContain(nodeId);
        await moreAcks();
        await cluster.startMachine(before.machine);
        await release.untilInSync(3);
        expect((await release.podOf(nodeId)).address).not.toBe(before.address);
      }
    });
    expect(report).toMatchObject(NO_LOSS);
  });

  test("restarts every node for a config change without losing a record", async () => {
    const before = await Promise.all(NODE_IDS.map((nodeId) => release.podOf(nodeId)));
    const report = await release.underLoad(() => release.upgrade("config.num\\.partitions=2"));
    expect(report).toMatchObject(NO_LOSS);
    for (const nodeId of NODE_IDS) {
      expect((await release.podOf(nodeId)).uid).not.toBe(before[nodeId]!.uid);
    }
  });

  test("lets only one machine be drained at a time", async () => {
    const first = await release.podOf(0);
    const second = await release.podOf(1);
    await cluster.kubectl("drain", `machine-${first.machine}`, "--delete-emptydir-data");
    const eviction = {
      apiVersion: "policy/v1",
      kind: "Eviction",
      metadata: { name: "holdfast-1" },
    };
    const path = "/api/v1/namespaces/kafka/pods/holdfast-1/eviction";
    await expect(
      cluster.run(["kubectl", "create", "--raw", path, "--filename=-"], JSON.stringify(eviction)),
    ).rejects.toThrow("would violate the pod's disruption budget");
    await cluster.kubectl("uncordon", `machine-${first.machine}`);
    await release.untilReady();
    expect(await release.podOf(1)).toEqual(second);
  });

  test("restores a node's replica and vote after its volume is replaced", async () => {
    const report = await release.underLoad(async (moreAcks) => {
      await release.untilInSync(3);
      await cluster.addVolume((await release.podOf(0)).machine, "replacement");
      await release.kubectl("delete", "pvc/data-holdfast-0", "pod/holdfast-0");
      const logs = () => retryUntilSuccess(() => release.kubectl("logs", "holdfast-0"));
      await until(
        async () => (await logs()).includes("Joined the controller quorum as a voter"),
        "node 0 is a voter again",
        logs,
      );
      await release.untilInSync(3);
      // Without node 1, both the ISR change and the writes depend on node 0.
      const { machine } = await release.podOf(1);
      await cluster.crashMachine(machine);
      await release.untilInSync(2);
      await moreAcks();
      await cluster.startMachine(machine);
      await release.untilInSync(3);
    });
    expect(report).toMatchObject(NO_LOSS);
  });

  test("continues with the same data when it is uninstalled and installed again", async () => {
    const report = await release.underLoad(async () => {
      await release.uninstall();
      await release.upgrade();
    });
    expect(report).toMatchObject(NO_LOSS);
  });

  test("runs five nodes on three machines if anti-affinity is only preferred", async () => {
    for (const [n, machine] of [1, 2, 3, 1, 2].entries()) {
      await cluster.addVolume(machine, `five-${n}`);
    }
    const five = await Release.install(cluster, "five", "replicas=5", "antiAffinity=preferred");
    expect(await five.underLoad(() => Promise.resolve())).toMatchObject(NO_LOSS);
    await five.uninstall();
  });

  test.each([
    { name: "single", values: "rack.enabled=false" },
    { name: "no-zones", values: "rack.topologyKey=no-such-label" },
  ])("runs one node without a rack with $values", async ({ name, values }) => {
    await cluster.addVolume(1, name);
    const single = await Release.install(cluster, name, "replicas=1", values);
    expect(await single.underLoad(() => Promise.resolve())).toMatchObject(NO_LOSS);
    expect((await single.untilInSync(1)).racks).toEqual({ 0: null });
  });
});
