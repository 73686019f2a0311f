// What runs on every commit, and what runs nightly. test/unit/tiers/jobs.test.ts fails if a test
// file, a test program or a simulator workload is in neither tier.
import { basename } from "node:path";
import { namesIn } from "../field/reported/support/cases.ts";
import {
  type Check,
  type Job,
  job,
  program,
  suite,
  testFilesIn,
  type Toolchain,
} from "./checks.ts";

const TSX = "node --import tsx";
const PITFALLS = "test/e2e/package/pitfalls.test.ts";

/** The simulator's workloads, except `load`, of which one seed needs over a minute of CPU. */
const QUICK_WORKLOADS = ["audit", "data", "groups", "node", "quorum", "transactions"];

/** The faults of the durability matrix that run on real processes. */
const REAL_FAULTS = [
  "leader-crash",
  "crash-all",
  "leader-power-loss",
  "power-loss-all",
  "zombie-leader",
  "leader-pause",
];

/** Installs Java, Maven, Kafka, confluent-kafka and kcat, for the checks after it in its lane. */
const INSTALL_KAFKA = program("install-kafka", "bash test/bench/kafka/setup.sh", "kafka");

/**
 * The commit tier, which should take at most 20 minutes on two cores. Every commit runs the same
 * tests; only the seeds differ. All checks that install software share a lane, because two
 * installations would compete for the same files and locks.
 */
export const COMMIT_JOB: Job = {
  name: "commit",
  lanes: [
    [
      onNode(24, "smoke"),
      INSTALL_KAFKA,
      suite("audit", { needs: ["kafka"] }),
      pitfalls(1),
      suite("kafka-target", { files: ["test/e2e/kafka-target/replay.test.ts"], needs: ["kafka"] }),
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
    ],
    [
      npmTest("nice"),
      suite("run"),
      suite("kit"),
      ...QUICK_WORKLOADS.map((workload) => simulation(workload, 10, "--jobs 1")),
    ],
  ],
};

const COMPOSE_TEST = "test/e2e/docker/compose.test.ts";
const COMPAT_TOOLS = ["acls", "admin", "config", "tools"].map((name) => `test/compat/${name}/`);
const COMPAT_TRANSACTIONS = ["test/compat/transaction-requests/", "test/compat/transactions/"];
const COMPAT_FAILOVER = ["test/compat/profile/"];
const KILL_ROUNDS = "test/e2e/kill/kill.test.ts";
const KILL_GROUPS = "test/e2e/kill/groups.test.ts";
const KILL_EXACTLY_ONCE = "test/e2e/kill/exactly-once/";
const QUORUM_ROUNDS = "test/e2e/quorum/kill.test.ts";

/** The max duration of a nightly job. The runner stops a job that takes longer, and fails it. */
export const NIGHTLY_JOB_MINUTES = 30;

/** The nightly tier. Each job is sized for about 20 minutes or less on two cores. */
export const NIGHTLY_JOBS: readonly Job[] = [
  job("model", npmTest("HOLDFAST_SEED=$SEED"), suite("model", { env: "HOLDFAST_SEED=$SEED" })),
  job("disk-faults", suite("disk-faults", { needs: ["mounts"] })),
  // The recordings alternate between cheap and expensive, so the number of parts must be odd.
  ...parts(5).map((part) =>
    only(model(`crash-${part}`, "crash", `--part ${part}/5 --states 21000 --seed $SEED`)),
  ),
  only(model("crash-mutations", "crash", "--mutate")),
  // A million frames take about 13 minutes.
  ...parts(5).map((index) => ({
    name: `fuzz-${index}`,
    lanes: [index, index + 5].map((offset) => [
      model(`seed-${offset}`, "fuzz", `--frames 1000000 --seed $((SEED + ${offset}))`),
    ]),
  })),
  only(model("bit-flips", "bit-flips", "--seed $SEED")),
  {
    name: "raft",
    lanes: [
      [
        model("raft", "raft", `--seeds ${seeds(2000)}`),
        model("raft-planted", "raft", "--planted 200"),
      ],
      [
        model("quorum-model", "quorum", `--seeds ${seeds(500)}`),
        model("quorum-planted", "quorum", "--planted 30"),
      ],
    ],
  },

  ...[...QUICK_WORKLOADS, "load"].map((workload) => only(simulation(workload, 20 * 60))),
  ...plantedBugs("audit", { seedCount: 50, jobCount: 1 }),
  ...plantedBugs("data", { seedCount: 50, jobCount: 6 }),
  ...plantedBugs("groups", { seedCount: 100, jobCount: 1 }),
  ...plantedBugs("quorum", { seedCount: 50, jobCount: 1 }),
  ...plantedBugs("transactions", { seedCount: 100, jobCount: 3 }),
  job("lab", lab("durable"), lab("kafka")),
  ...REAL_FAULTS.map((fault) => ({
    name: `lab-real-${fault}`,
    lanes: ["durable", "kafka"].map((profile) => [
      program(profile, `${TSX} test/e2e/lab/main.ts --profile ${profile} --cell ${fault}`),
    ]),
  })),

  job("pitfalls", INSTALL_KAFKA, pitfalls(3)),
  job("kafka-target", INSTALL_KAFKA, suite("kafka-target", { needs: ["kafka"] })),
  only(suite("artifacts", { needs: ["kafka", "go"] })),
  only(suite("readme", { needs: ["kafka", "docker"] })),
  only(suite("starts", { needs: ["kafka"] })),
  only(program("workflows", "bash test/tiers/lint-workflows.sh", "micromamba")),
  only(suite("audit-memory")),
  only(suite("platforms", { needs: ["mounts"] })),
  only(
    suite("kit", {
      name: "kit-soak",
      files: ["test/e2e/kit/lifecycle.test.ts"],
      env: "HOLDFAST_CYCLES=100",
    }),
  ),
  job("integration", suite("integration"), onNode(26, "integration"), suite("hostile")),
  job(
    "console",
    suite("console-pages", { needs: ["chromium"] }),
    suite("console-kafka", { needs: ["kafka"] }),
    suite("monitoring", { needs: ["prometheus"] }),
  ),
  only(suite("ecosystem", { needs: ["kafka"] })),
  ...[
    "avro",
    "blocked",
    "camel",
    "celery",
    "changes",
    "connect",
    "counts",
    "faststream",
    "notifier",
    "outcomes",
    "relays",
    "rsyslog",
    "schemas",
    "spring",
    "spring-jdbc",
    "streams",
    "verdicts",
  ].map((name) => field(name)),
  field("watermill", "go"),
  field("outages"),
  ...fieldFolder("mutants"),
  ...fieldFolder("reported/dependencies", "go"),
  ...fieldFolder("reported/input", "go"),
  ...namesIn("cases").map((name) =>
    reported(name, { buggy: "--budget 10m", fixed: "--budget 5m" }),
  ),
  ...namesIn("correct").map((name) => reported(name, { fixed: "--budget 20m --depth 1" })),
  compat(
    "clients",
    testFilesIn("test/compat", [...COMPAT_TOOLS, ...COMPAT_TRANSACTIONS, ...COMPAT_FAILOVER]),
  ),
  compat("tools", COMPAT_TOOLS),
  compat("transactions", COMPAT_TRANSACTIONS, "HOLDFAST_REQUESTS=12000"),
  compat("failover", COMPAT_FAILOVER, "HOLDFAST_COMPARE_FAILOVER=1"),
  kill("rounds", [KILL_ROUNDS, KILL_GROUPS]),
  kill("exactly-once", [KILL_EXACTLY_ONCE]),
  only(
    suite("kill", {
      name: "kill-upgrades",
      files: testFilesIn("test/e2e/kill", [KILL_ROUNDS, KILL_GROUPS, KILL_EXACTLY_ONCE]),
      needs: ["kafka", "git-history"],
    }),
  ),
  job(
    "quorum",
    INSTALL_KAFKA,
    suite("quorum", { files: testFilesIn("test/e2e/quorum", [QUORUM_ROUNDS]), needs: ["kafka"] }),
  ),
  job(
    "quorum-rounds",
    INSTALL_KAFKA,
    suite("quorum", {
      files: [QUORUM_ROUNDS],
      env: "HOLDFAST_QUORUM_ROUNDS=100",
      flags: `--testTimeout ${NIGHTLY_JOB_MINUTES * 60_000}`,
    }),
  ),
  // A round takes about 9 seconds.
  ...["kill", "power"].flatMap((fault) =>
    parts(2).map((part) => job(`trials-${fault}-${part}`, INSTALL_KAFKA, trials(fault, 100))),
  ),
  only(suite("ext4", { needs: ["root"] })),
  only(
    suite("docker", {
      files: testFilesIn("test/e2e/docker", [COMPOSE_TEST]),
      needs: ["kafka", "docker"],
    }),
  ),
  only(suite("docker", { name: "compose", files: [COMPOSE_TEST], needs: ["kafka", "docker"] })),
  only(suite("deploy", { needs: ["kafka", "docker", "kubernetes", "root"] })),
];

/** Returns a job that consists of one check, and has its name. */
function only(check: Check): Job {
  return job(check.name, check);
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
  const tests = { projects: ["unit", "golden", "smoke"], files: [] };
  return { ...program("test", `${prefix} npm test`), tests };
}

/** Returns a check that runs a suite, including its brokers, on a major version of Node. */
function onNode(major: number, project: string): Check {
  const check = suite(project, { name: `${project}-node-${major}` });
  return { ...check, command: `bash scripts/with-node.sh ${major} ${check.command}` };
}

function pitfalls(seedCount: number): Check {
  const env = `HOLDFAST_SEED=$SEED HOLDFAST_PITFALL_SEEDS=${seedCount}`;
  return suite("package", { name: "pitfalls", files: [PITFALLS], env, needs: ["kafka"] });
}

/** Returns a check that runs as many seeds as fit into `seconds`. */
function simulation(workload: string, seconds: number, options = ""): Check {
  const volume = `--seeds ${seeds(10_000)} --max-seconds ${seconds} ${options}`.trim();
  return program(`sim-${workload}`, `bin/holdfast sim --workload ${workload} ${volume}`);
}

function model(name: string, folder: string, options: string): Check {
  return program(name, `${TSX} test/model/${folder}/main.ts ${options}`);
}

/** Returns jobs that share a workload's planted bugs. The search uses one core, so each has two lanes. */
function plantedBugs(
  workload: string,
  { seedCount, jobCount }: { readonly seedCount: number; readonly jobCount: number },
): Job[] {
  const command = `${TSX} test/model/sim/planted.ts ${workload} ${seedCount}`;
  return parts(jobCount).map((index) => ({
    name: `planted-${workload}${jobCount === 1 ? "" : `-${index}`}`,
    lanes: [index, index + jobCount].map((part) => [
      program(`part-${part}`, `${command} --part ${part}/${2 * jobCount}`),
    ]),
  }));
}

function lab(profile: string): Check {
  const page = `--html "$RESULTS/${profile}.html"`;
  return program(profile, `bin/holdfast lab --profile ${profile} --seeds 20 ${page}`);
}

function compat(name: string, files: readonly string[], env = ""): Job {
  return only(suite("compat", { name: `compat-${name}`, files, env, needs: ["kafka", "go"] }));
}

function field(path: string, ...needs: readonly Toolchain[]): Job {
  const name = `field-${path.replaceAll("/", "-")}`;
  const files = [`test/field/${path}.test.ts`];
  return only(suite("field", { name, files, needs: ["kafka", ...needs] }));
}

/** Returns a job for each test file in a folder of test/field. */
function fieldFolder(folder: string, ...needs: readonly Toolchain[]): Job[] {
  return testFilesIn(`test/field/${folder}`, []).map((file) =>
    field(`${folder}/${basename(file, ".test.ts")}`, ...needs),
  );
}

/** Returns a job that explores the twins of an application in test/field/reported, each with its flags. */
function reported(name: string, flagsByTwin: Readonly<Record<string, string>>): Job {
  const command = `${TSX} test/field/reported/measure.ts ${name} --out "$RESULTS/reported"`;
  const checks = Object.entries(flagsByTwin).map(([twin, flags]) =>
    program(twin, `${command} --twin ${twin} ${flags}`, "kafka", "go"),
  );
  return job(`reported-${name}`, INSTALL_KAFKA, ...checks);
}

function kill(name: string, files: readonly string[]): Job {
  return only(suite("kill", { name: `kill-${name}`, files, needs: ["kafka"] }));
}

function trials(fault: string, rounds: number): Check {
  const options = `--${fault} ${rounds} --partitions 100 --results "$RESULTS/trials"`;
  return program("trials", `${TSX} test/e2e/trials/main.ts ${options}`, "kafka");
}
