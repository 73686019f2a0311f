// What runs on every commit, and what runs nightly. test/unit/tiers/jobs.test.ts fails if a test
// file, a test program or a simulator workload is in neither tier.
import { exploredBugs, variantsOf } from "../field/support/cases.ts";
import { partOf } from "../support/parts.ts";
import {
  type Check,
  type Job,
  job,
  pool,
  program,
  rotation,
  suite,
  testFilesIn,
  type Toolchain,
} from "./checks.ts";

const TSX = "node --import tsx";
/** Runs the cases that the commit tier leaves out. See test/support/volume.ts. */
const FULL = "HOLDFAST_FULL=1";
const PITFALLS = "test/e2e/package/pitfalls.test.ts";
const AUDIT_OF_CONNECT = "test/e2e/audit/connect.test.ts";
const AUDIT_MEMORY = "test/e2e/audit/memory.test.ts";
/** Three explorations. The unit tests of the exploration cover shards and resuming on every commit. */
const EXPLORE_SHARDS = "test/e2e/run/explore-shards.test.ts";
/** Six runs. The unit tests of `known` and `--last-failed` run on every commit. */
const GATE = "test/e2e/run/gate.test.ts";

/** The simulator's workloads, except `load`, of which one seed needs over a minute of CPU. */
const QUICK_WORKLOADS = ["audit", "data", "groups", "node", "quorum", "transactions"];

const PROFILES = ["native", "kafka"];

/** The faults of the durability matrix that run on real processes. */
const REAL_FAULTS = [
  "leader-crash",
  "crash-all",
  "leader-power-loss",
  "power-loss-all",
  "zombie-leader",
  "leader-pause",
];

/**
 * The nightly tests of which each commit runs a part, so that one that has gone stale shows soon.
 * They install nothing and keep their fixed seeds, and no result depends on the machine's speed.
 */
const ROTATING_TESTS = {
  projects: ["model", "integration"],
  files: [
    ...[
      "crash/crash",
      "fuzz/peers",
      "quorum/quorum",
      "sim/committed-records",
      "sim/compacted-copy",
      "sim/corruption-repair",
      "sim/delete-records",
      "sim/deposed-coordinator",
      "sim/deposed-leader",
      "sim/determinism",
      "sim/diverged-voters",
      "sim/elections",
      "sim/full-disk",
      "sim/kafka-profile",
      "sim/large-requests",
      "sim/local-loss",
      "sim/log-crash",
      "sim/lost-epochs",
      "sim/matrix",
      "sim/metadata-loss",
      "sim/rare-paths",
      "sim/regressions",
      "sim/second-quorum",
      "sim/snapshot-transfers",
      "sim/stale-acls",
      "sim/vanishing-address",
    ].map((name) => `test/model/${name}.test.ts`),
    ...["disk-errors", "dynamic-config", "sasl", "tls"].map(
      (name) => `test/e2e/integration/${name}.test.ts`,
    ),
  ],
};
/** A part should take about two minutes of one core. */
const ROTATION_PARTS = 2;

/** The checks of the commit tier that install nothing. They go to the lane that is free first. */
const FOR_ANY_LANE = [
  rotation(ROTATING_TESTS, ROTATION_PARTS),
  suite("kit"),
  ...QUICK_WORKLOADS.map((workload) => simulation(workload, 10, "--jobs 1")),
];

/**
 * The commit tier, which should take at most 20 minutes on two cores. Only the seeds and the
 * rotation differ between commits. All checks that install toolchains share a lane, because two
 * installations would compete for the same files and locks. Node versions install into separate folders.
 */
export const COMMIT_JOB: Job = {
  name: "commit",
  lanes: [
    [
      onNode("24", suite("smoke")),
      suite("audit", {
        files: testFilesIn("test/e2e/audit", [AUDIT_OF_CONNECT, AUDIT_MEMORY]),
        needs: ["kafka"],
      }),
      pitfalls(),
      withKafka(suite("kafka-target", { files: ["test/e2e/kafka-target/replay.test.ts"] })),
      suite("package", { files: testFilesIn("test/e2e/package", [PITFALLS]), needs: ["kafka"] }),
      suite("artifacts", { files: ["test/e2e/artifacts/release.test.ts"], needs: ["kafka"] }),
      suite("report", { needs: ["chromium"] }),
      suite("console-pages", {
        files: ["test/e2e/console-pages/tour.test.ts"],
        needs: ["chromium"],
      }),
      suite("compat", {
        files: [
          "test/compat/franz-go.test.ts",
          "test/compat/kafkajs.test.ts",
          "test/compat/librdkafka.test.ts",
          "test/compat/tools/console.test.ts",
        ],
        needs: ["kafka", "go"],
      }),
      suite("kill", {
        files: ["test/e2e/kill/kill.test.ts"],
        env: "HOLDFAST_KILL_SHARE=0.1",
        needs: ["kafka"],
      }),
      suite("docker", {
        files: ["test/e2e/docker/one-container.test.ts"],
        needs: ["kafka", "docker"],
      }),
      ...FOR_ANY_LANE,
    ],
    [
      onNode("20.19", npmTest("nice")),
      onNode("26", npmTest("nice")),
      suite("run", { files: testFilesIn("test/e2e/run", [EXPLORE_SHARDS, GATE]) }),
      ...FOR_ANY_LANE,
    ],
  ],
};

const COMPOSE_TEST = "test/e2e/docker/compose.test.ts";
const OUTBOX_TEST = "test/e2e/docker/outbox.test.ts";
const COMPAT_TOOLS = ["acls", "admin", "config", "tools"].map((name) => `test/compat/${name}/`);
const COMPAT_TRANSACTIONS = ["test/compat/transaction-requests/", "test/compat/transactions/"];
const COMPAT_FAILOVER = ["test/compat/profile/"];
const KILL_ROUNDS = "test/e2e/kill/kill.test.ts";
const KILL_GROUPS = "test/e2e/kill/groups.test.ts";
const KILL_EXACTLY_ONCE = "test/e2e/kill/exactly-once/";
const QUORUM_ROUNDS = "test/e2e/quorum/kill.test.ts";

/** The max duration of a nightly job. The runner stops a job that takes longer, and fails it. */
export const NIGHTLY_JOB_MINUTES = 120;

const CORES = 2;
/** Each shard of the corpus has about nine variants, of which three play at a time. */
const SCORE_SHARDS = Math.ceil(variantsOf("all").length / 9);
/** The number of field tests that run at a time. Each needs about half a core. */
const FIELD_LANES = 2 * CORES;
/** The field tests that run several clusters at once, or explore, and so need both cores. */
const WIDE_FIELD_TESTS = ["exploration", "outcomes", "verdicts"];

/**
 * The nightly tier. Each check takes about 20 minutes or less on two cores, and each job about 80.
 * Jobs and checks have distinct names, so that the command line can select either.
 */
export const NIGHTLY_JOBS: readonly Job[] = [
  job(
    "models",
    npmTest(`${FULL} HOLDFAST_SEED=$SEED`),
    suite("model", { env: "HOLDFAST_SEED=$SEED" }),
    suite("disk-faults", { needs: ["mounts"] }),
    model("bit-flips", "bit-flips", "--seed $SEED"),
  ),
  ...split("crashes", { checksPerJob: 3 }, [
    // The recordings alternate between cheap and expensive, so the number of parts must be odd.
    ...parts(5).map((part) =>
      model(`crash-${part}`, "crash", `--part ${part}/5 --states 21000 --seed $SEED`),
    ),
    model("crash-mutations", "crash", "--mutate"),
  ]),
  // A million frames take about 13 minutes.
  pool(
    "fuzz",
    CORES,
    parts(10).map((offset) =>
      model(`fuzz-${offset}`, "fuzz", `--frames 1000000 --seed $((SEED + ${offset}))`),
    ),
  ),
  pool("consensus", CORES, [
    model("raft", "raft", `--seeds ${seeds(2000)}`),
    model("quorum-model", "quorum", `--seeds ${seeds(500)}`),
    model("raft-planted", "raft", "--planted 200"),
    model("quorum-planted", "quorum", "--planted 30"),
  ]),

  ...split(
    "simulator",
    { checksPerJob: 4 },
    [...QUICK_WORKLOADS, "load"].map((workload) => simulation(workload, 20 * 60)),
  ),
  ...split("planted", { checksPerJob: 8, laneCount: CORES }, [
    ...plantedBugs("audit", { seedCount: 50, partCount: 2 }),
    ...plantedBugs("data", { seedCount: 50, partCount: 12 }),
    ...plantedBugs("groups", { seedCount: 100, partCount: 2 }),
    ...plantedBugs("quorum", { seedCount: 50, partCount: 2 }),
    ...plantedBugs("transactions", { seedCount: 100, partCount: 6 }),
  ]),
  job("lab", ...PROFILES.map(lab)),
  ...split("lab-real", { checksPerJob: 6, laneCount: CORES }, REAL_FAULTS.flatMap(realLabs)),
  job(
    "fidelity",
    withKafka(
      program("failure-scenarios", `${TSX} test/e2e/fidelity/main.ts --results "$RESULTS"`),
    ),
  ),

  job(
    "test-tool",
    pitfalls(`${FULL} HOLDFAST_PITFALL_SEEDS=3`),
    suite("audit", { env: FULL, needs: ["kafka"] }),
    suite("audit-memory"),
    suite("run", { name: "explore-shards", files: [EXPLORE_SHARDS] }),
    suite("run", { name: "gate", files: [GATE] }),
    withKafka(suite("kafka-target")),
  ),
  job(
    "distribution",
    suite("artifacts", { needs: ["kafka", "go"] }),
    suite("tutorial"),
    suite("readme", { needs: ["kafka", "docker"] }),
    suite("rehearsal", { needs: ["docker", "kafka", "micromamba", "mounts"] }),
    program("workflows", "bash test/tiers/lint-workflows.sh", "micromamba"),
  ),
  job(
    "processes",
    suite("integration"),
    onNode("26", suite("integration")),
    suite("hostile"),
    suite("platforms", { needs: ["mounts"] }),
    suite("kit", {
      name: "kit-soak",
      files: ["test/e2e/kit/lifecycle.test.ts"],
      env: "HOLDFAST_CYCLES=100",
    }),
  ),
  job(
    "operations",
    suite("console-pages", { needs: ["chromium"] }),
    suite("console-kafka", { needs: ["kafka"] }),
    suite("monitoring", { needs: ["prometheus"] }),
    suite("ecosystem", { needs: ["kafka"] }),
  ),

  ...split("field", { checksPerJob: 12, laneCount: FIELD_LANES }, [
    ...fieldTestsExcept([...WIDE_FIELD_TESTS, "advice"]),
    ...adviceTests(6),
  ]),
  job("field-wide", ...WIDE_FIELD_TESTS.map(field)),
  ...split("score", { checksPerJob: 4 }, parts(SCORE_SHARDS).map(score)),
  // The budgets are in wall time, so each exploration has the machine to itself.
  ...split("reported", { checksPerJob: 8 }, [
    ...exploredBugs().flatMap(({ name }) => [
      explored(name, "--budget 10m"),
      explored(name.replace("/buggy", "/fixed"), "--budget 5m"),
    ]),
    explored("java-exactly-once-pipeline/correct", "--budget 20m --depth 1"),
    explored("librdkafka-consumer/correct", "--budget 20m --depth 1"),
  ]),

  job(
    "compat",
    compat(
      "clients",
      testFilesIn("test/compat", [...COMPAT_TOOLS, ...COMPAT_TRANSACTIONS, ...COMPAT_FAILOVER]),
    ),
    compat("tools", COMPAT_TOOLS),
    compat("transactions", COMPAT_TRANSACTIONS, "HOLDFAST_REQUESTS=12000"),
    compat("failover", COMPAT_FAILOVER, "HOLDFAST_COMPARE_FAILOVER=1"),
  ),
  job(
    "kill",
    kill("rounds", [KILL_ROUNDS, KILL_GROUPS]),
    kill("exactly-once", [KILL_EXACTLY_ONCE]),
    kill(
      "upgrades",
      testFilesIn("test/e2e/kill", [KILL_ROUNDS, KILL_GROUPS, KILL_EXACTLY_ONCE]),
      "git-history",
    ),
  ),
  job(
    "controllers",
    withKafka(suite("quorum", { files: testFilesIn("test/e2e/quorum", [QUORUM_ROUNDS]) })),
    withKafka(
      suite("quorum", {
        name: "quorum-rounds",
        files: [QUORUM_ROUNDS],
        env: "HOLDFAST_QUORUM_ROUNDS=100",
        flags: `--testTimeout ${30 * 60_000}`,
      }),
    ),
  ),
  job(
    "trials",
    ...["kill", "power"].flatMap((fault) => parts(2).map((part) => trials(fault, part))),
  ),
  job(
    "containers",
    suite("docker", {
      files: testFilesIn("test/e2e/docker", [COMPOSE_TEST, OUTBOX_TEST]),
      needs: ["kafka", "docker"],
    }),
    suite("docker", { name: "compose", files: [COMPOSE_TEST], needs: ["kafka", "docker"] }),
    suite("docker", { name: "outbox", files: [OUTBOX_TEST], needs: ["kafka", "docker"] }),
  ),
  job(
    "as-root",
    suite("ext4", { needs: ["root"] }),
    suite("deploy", { needs: ["kafka", "docker", "kubernetes", "root"] }),
  ),
];

/** Deals checks in turn to as few jobs as can hold them: NAME-1, NAME-2 and so on. */
function split(
  name: string,
  { checksPerJob, laneCount = 1 }: { readonly checksPerJob: number; readonly laneCount?: number },
  checks: readonly Check[],
): Job[] {
  const count = Math.ceil(checks.length / checksPerJob);
  return parts(count).map((part) =>
    pool(`${name}-${part}`, laneCount, partOf(checks, `${part}/${count}`)),
  );
}

/** Returns the numbers from 1 to `count`. */
function parts(count: number): number[] {
  return Array.from({ length: count }, (_, index) => index + 1);
}

/** Returns a range of seeds that starts at this run's seed. */
function seeds(count: number): string {
  return `$SEED-$((SEED + ${count - 1}))`;
}

function npmTest(prefix: string): Check {
  const tests = { projects: ["unit", "isolated", "golden", "smoke"], files: [] };
  return { ...program("test", `${prefix} npm test`), tests };
}

/** Makes a check, and the brokers that it starts, run on a release line of Node. */
function onNode(line: "20.19" | "24" | "26", check: Check): Check {
  const command = `bash scripts/with-node.sh ${line} ${check.command}`;
  return { ...check, name: `${check.name}-node-${line}`, command };
}

/** Returns a check that first installs Java, Maven, Kafka and its clients. Most suites do that themselves. */
function withKafka(check: Check): Check {
  const command = `bash test/support/kafka/setup.sh && ${check.command}`;
  return { ...check, command, needs: ["kafka", ...check.needs] };
}

function pitfalls(volume = ""): Check {
  const env = `HOLDFAST_SEED=$SEED ${volume}`.trim();
  return withKafka(suite("package", { name: "pitfalls", files: [PITFALLS], env }));
}

/** Returns a check that runs as many seeds as fit into `seconds`. */
function simulation(workload: string, seconds: number, options = ""): Check {
  const volume = `--seeds ${seeds(10_000)} --max-seconds ${seconds} ${options}`.trim();
  return program(`sim-${workload}`, `bin/holdfast sim --workload ${workload} ${volume}`);
}

function model(name: string, folder: string, options: string): Check {
  return program(name, `${TSX} test/model/${folder}/main.ts ${options}`);
}

/** Returns checks that share a workload's planted bugs. Each uses one core. */
function plantedBugs(
  workload: string,
  { seedCount, partCount }: { readonly seedCount: number; readonly partCount: number },
): Check[] {
  const command = `${TSX} test/model/sim/planted.ts ${workload} ${seedCount}`;
  return parts(partCount).map((part) =>
    program(`planted-${workload}-${part}`, `${command} --part ${part}/${partCount}`),
  );
}

function lab(profile: string): Check {
  const page = `--html "$RESULTS/${profile}.html"`;
  return program(`lab-${profile}`, `bin/holdfast lab --profile ${profile} --seeds 20 ${page}`);
}

function realLabs(fault: string): Check[] {
  return PROFILES.map((profile) =>
    program(
      `lab-real-${fault}-${profile}`,
      `${TSX} test/e2e/lab/main.ts --profile ${profile} --cell ${fault}`,
    ),
  );
}

function compat(name: string, files: readonly string[], env = ""): Check {
  return suite("compat", { name: `compat-${name}`, files, env, needs: ["kafka", "go"] });
}

/** Returns the check of test/field/PATH.test.ts. */
function field(path: string): Check {
  const name = `field-${path.replaceAll("/", "-")}`;
  return suite("field", { name, files: [`test/field/${path}.test.ts`], needs: ["kafka", "go"] });
}

/** Returns a check for each test file of test/field, except the given paths. */
function fieldTestsExcept(excluded: readonly string[]): Check[] {
  return testFilesIn("test/field", [])
    .map((file) => file.slice("test/field/".length, -".test.ts".length))
    .filter((path) => !excluded.includes(path))
    .map(field);
}

function adviceTests(partCount: number): Check[] {
  return parts(partCount).map((part) =>
    suite("field", {
      name: `field-advice-${part}`,
      files: ["test/field/advice.test.ts"],
      env: `HOLDFAST_PART=${part}/${partCount}`,
      needs: ["kafka", "go"],
    }),
  );
}

function score(shard: number): Check {
  const command = `npm run score -- all --shard ${shard}/${SCORE_SHARDS} --out "$RESULTS/score-${shard}"`;
  return withKafka(program(`score-shard-${shard}`, command, "go"));
}

/** Returns a check that explores one variant of the corpus. */
function explored(name: string, flags: string): Check {
  const command = `${TSX} test/field/explore.ts ${name} --out "$RESULTS/reported" ${flags}`;
  return withKafka(program(`reported-${name.replace("/", "-")}`, command, "go"));
}

function kill(name: string, files: readonly string[], ...needs: readonly Toolchain[]): Check {
  return suite("kill", { name: `kill-${name}`, files, needs: ["kafka", ...needs] });
}

/** Returns a check of 100 rounds, each of which takes about 9 seconds. */
function trials(fault: string, part: number): Check {
  const name = `trials-${fault}-${part}`;
  const options = `--${fault} 100 --partitions 100 --results "$RESULTS/${name}"`;
  return withKafka(program(name, `${TSX} test/e2e/trials/main.ts ${options}`));
}
