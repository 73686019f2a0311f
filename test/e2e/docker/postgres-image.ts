import { outputOf } from "../../support/programs.ts";

/** Builds the examples' PostgreSQL image if the engine cannot pull it, as when docker-up.sh has started the engine. */
export async function providePostgresImage(): Promise<void> {
  if (!(await outputOf("docker", ["info"])).includes("holdfast.registry=none")) return;
  await outputOf("docker", "build -q -t postgres:18-trixie test/e2e/docker/postgres".split(" "));
}
