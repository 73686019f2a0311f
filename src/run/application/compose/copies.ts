// Only one container can publish a port, but Compose gives all replicas of a service the same ports. So the first
// instance keeps the service, and the others form a second one, which has no ports and the same host name.
import { fixedPortsOf, type Project, replicasOf, type Service } from "./model.ts";

const SUFFIX = "-holdfast-copy";

/** Splits each service that has several replicas and a fixed published port. */
export function withCopies(project: Project): Project {
  const services = Object.entries(project.services).flatMap(([name, each]): [string, Service][] => {
    const count = replicasOf(each);
    if (count <= 1 || fixedPortsOf(each).length === 0) return [[name, each]];
    const networks = Object.entries(each.networks ?? {}).map(
      ([key, network]) =>
        [key, { ...network, aliases: [network?.aliases ?? [], name].flat() }] as const,
    );
    const copy: Service = {
      ...each,
      ...(each.build !== undefined && { build: undefined, pull_policy: "never" }),
      ports: undefined,
      networks: Object.fromEntries(networks),
      deploy: { ...each.deploy, replicas: count - 1 },
    };
    return [
      [name, { ...each, deploy: { ...each.deploy, replicas: 1 } }],
      [name + SUFFIX, copy],
    ];
  });
  return { ...project, services: Object.fromEntries(services) };
}

/** Returns the user's name for a service of `withCopies`. */
export function originalOf(service: string): string {
  return service.endsWith(SUFFIX) ? service.slice(0, -SUFFIX.length) : service;
}
