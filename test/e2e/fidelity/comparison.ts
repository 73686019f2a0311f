/** Apache Kafka, Holdfast's `kafka` profile, and its `durable` profile. */
export const CLUSTERS = ["apache", "profile", "durable"] as const;
export type ClusterName = (typeof CLUSTERS)[number];

export const LABELS = {
  apache: "Apache Kafka",
  profile: "`kafka` profile",
  durable: "`durable` profile",
} as const;

/** The outcome of one writer in one scenario. */
export interface CaseResult {
  /** The writer's `acks` and its topic's configs. */
  readonly name: string;
  /** The outcome that the example expects of Kafka. */
  readonly onKafka: "keeps" | "loses" | "race";
  readonly acknowledged: number;
  readonly lost: number;
  /** The code of the assumption that explains why nothing was lost, if the audit has reported it. */
  readonly assumed: string | null;
}

/** One test of the example. */
export interface Scenario {
  readonly group: string;
  readonly title: string;
  readonly results: readonly CaseResult[];
}

/** One run of the example on one cluster. */
export interface Run {
  readonly hasPassed: boolean;
  /** In the order of the example, and so the same in all runs. */
  readonly scenarios: readonly Scenario[];
}

export type Runs = Readonly<Record<ClusterName, Run>>;

/** One case on all clusters. A scenario that was skipped, or has failed early, has no result. */
export interface Row {
  readonly scenario: Scenario;
  readonly apache: CaseResult | undefined;
  readonly profile: CaseResult;
  readonly durable: CaseResult | undefined;
}

export function rowsOf(runs: Runs): Row[] {
  return runs.profile.scenarios.flatMap((scenario, index) =>
    scenario.results.map((profile) => {
      const resultIn = (run: Run) =>
        run.scenarios[index]?.results.find(({ name }) => name === profile.name);
      return { scenario, profile, apache: resultIn(runs.apache), durable: resultIn(runs.durable) };
    }),
  );
}

/** Whether a case was measured on Apache Kafka, and has the same outcome in every run. */
export function isComparable({ apache }: Row): boolean {
  return apache !== undefined && apache.onKafka !== "race";
}

export function hasLoss(result: CaseResult | undefined): boolean {
  return result !== undefined && result.lost > 0;
}

/** Returns a sentence for each reason why the comparison fails. */
export function problemsOf(runs: Runs): string[] {
  const failed = CLUSTERS.filter((cluster) => !runs[cluster].hasPassed);
  const problems = failed.map((cluster) => `${LABELS[cluster]}: the example failed.`);
  for (const row of rowsOf(runs)) {
    const { scenario, apache, profile } = row;
    const name = `${profile.name} (${scenario.group}; ${scenario.title})`;
    if (isComparable(row) && hasLoss(apache) !== hasLoss(profile)) {
      problems.push(
        `${name}: Apache Kafka lost ${apache?.lost}, but the kafka profile ${profile.lost}.`,
      );
    }
    if (hasLoss(apache ?? profile) && row.durable?.lost === 0 && row.durable.assumed === null) {
      problems.push(`${name}: the durable profile lost nothing, and its audit does not say why.`);
    }
  }
  return problems;
}
