// A Compose project as `docker compose config` prints it: merged, interpolated, with absolute paths, and with
// every short syntax expanded. A literal `$` is still written `$$`. Fields that are not listed here are kept.
import * as z from "zod";

const words = z.union([z.array(z.string()), z.string()]).nullish();

const service = z.looseObject({
  image: z.string().optional(),
  build: z.looseObject({}).optional(),
  command: words,
  entrypoint: words,
  environment: z.record(z.string(), z.string().nullable()).optional(),
  container_name: z.string().optional(),
  hostname: z.string().optional(),
  depends_on: z
    .record(z.string(), z.looseObject({ condition: z.string(), required: z.boolean().optional() }))
    .optional(),
  links: z.array(z.string()).optional(),
  extra_hosts: z.array(z.string()).optional(),
  network_mode: z.string().optional(),
  networks: z
    .record(z.string(), z.looseObject({ aliases: z.array(z.string()).optional() }).nullable())
    .optional(),
  ports: z
    .array(
      z.looseObject({
        host_ip: z.string().optional(),
        published: z.union([z.string(), z.number()]).optional(),
        target: z.number().optional(),
        protocol: z.string().optional(),
      }),
    )
    .optional(),
  volumes: z
    .array(
      z.looseObject({
        type: z.string(),
        source: z.string().optional(),
        target: z.string(),
        read_only: z.boolean().optional(),
      }),
    )
    .optional(),
  volumes_from: z.array(z.string()).optional(),
  restart: z.string().optional(),
  scale: z.number().optional(),
  deploy: z.looseObject({ replicas: z.number().optional() }).optional(),
});

const resources = z.record(z.string(), z.looseObject({}).nullable()).optional();
const files = z
  .record(
    z.string(),
    z.looseObject({
      file: z.string().optional(),
      content: z.string().optional(),
      environment: z.string().optional(),
    }),
  )
  .optional();

export const projectSchema = z.looseObject({
  services: z.record(z.string(), service).default({}),
  networks: resources,
  volumes: resources,
  configs: files,
  secrets: files,
});

export type Project = z.infer<typeof projectSchema>;
export type Service = z.infer<typeof service>;

/** Returns the name of a service's image without its registry, tag and digest, such as `apache/kafka`. */
export function repositoryOf({ image = "" }: Service): string {
  return image.replace(/@.*/, "").replace(/:[^/]*$/, "");
}

/** Returns the entrypoint and the command as one line. It is empty if the image's own are used. */
export function commandLineOf({ entrypoint, command }: Service): string {
  return [entrypoint ?? [], command ?? []].flat().join(" ");
}

export function dependenciesOf({ depends_on = {} }: Service): string[] {
  return Object.keys(depends_on);
}

/** Returns the host names under which the other containers reach a service. */
export function hostNamesOf({ services }: Project, name: string): string[] {
  const { hostname, container_name, networks = {} } = services[name] ?? {};
  const aliases = Object.values(networks).flatMap((network) => network?.aliases ?? []);
  const linkAliases = Object.values(services)
    .flatMap(({ links = [] }) => links.map((link) => link.split(":")))
    .flatMap(([target, alias]) => (target === name ? (alias ?? []) : []));
  return [name, hostname ?? [], container_name ?? [], aliases, linkAliases].flat();
}

/** Returns the `extra_hosts` of a service with which these host names resolve to `address`. */
export function extraHostsOf(
  { extra_hosts = [] }: Service,
  hosts: readonly string[],
  address: string,
): string[] {
  return [
    ...extra_hosts.filter((each) => !hosts.includes(each.replace(/[=:].*/, ""))),
    ...hosts.map((host) => `${host}:${address}`),
  ];
}

/** Returns the number of containers that a service has. */
export function replicasOf({ scale, deploy }: Service): number {
  return scale ?? deploy?.replicas ?? 1;
}

/** Returns the TCP ports of the host that a service must have. Docker chooses the others. */
export function fixedPortsOf({
  ports = [],
}: Service): { host: string; port: number; target: number }[] {
  return ports
    .filter(({ published, protocol = "tcp" }) => protocol === "tcp" && Number(published) > 0)
    .map(({ host_ip: host = "0.0.0.0", published, target = Number(published) }) => ({
      host,
      port: Number(published),
      target,
    }));
}
