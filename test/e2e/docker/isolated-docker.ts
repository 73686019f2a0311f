import { writeFileSync } from "node:fs";
import { join } from "node:path";

/**
 * Returns the variables with which `docker network create` gives this machine no address on the new network, and so no
 * route to it, as on Docker Desktop. `scripts` replaces further commands of `docker`.
 */
export function isolatedDocker(
  folder: string,
  scripts: Record<string, string> = {},
): { PATH: string } {
  const { PATH } = process.env;
  const cases = Object.entries({
    "network create": 'exec docker "$@" --opt com.docker.network.bridge.inhibit_ipv4=true',
    ...scripts,
  }).map(([command, script]) => `"${command} "*) ${script} ;;`);
  const text = `#!/bin/sh\nPATH='${PATH}'\ncase "$*" in ${cases.join(" ")} *) exec docker "$@" ;; esac\n`;
  writeFileSync(join(folder, "docker"), text, { mode: 0o755 });
  return { PATH: `${folder}:${PATH}` };
}
