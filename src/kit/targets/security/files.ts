import { join } from "node:path";

/** The paths in the folder `security` of a cluster's data directory, which only its owner can read. */
export function securityFilesOf(dataDir: string) {
  const folder = join(dataDir, "security");
  return {
    folder,
    /** The options and all secrets, from which a later cluster starts. */
    secrets: join(folder, "secrets.json"),
    /** The broker configs with passwords. On a command line, every user of the machine could read them. */
    brokerProperties: join(folder, "broker.properties"),
    ca: join(folder, "ca.pem"),
    jwks: join(folder, "jwks.json"),
    keystore: (nodeId: number) => join(folder, `node-${nodeId}.pem`),
    certificate: (user: string) => join(folder, `user-${encodeURIComponent(user)}.pem`),
    key: (user: string) => join(folder, `user-${encodeURIComponent(user)}.key`),
  };
}

export type SecurityFiles = ReturnType<typeof securityFilesOf>;

/** Replaces the PEM texts in a user's librdkafka config by paths, so that each value fits on a line. */
export function withFilePaths(
  config: Readonly<Record<string, string>>,
  dataDir: string,
  user = "",
): Readonly<Record<string, string>> {
  const files = securityFilesOf(dataDir);
  const paths: Readonly<Record<string, string>> = {
    "ssl.ca.pem": files.ca,
    "ssl.certificate.pem": files.certificate(user),
    "ssl.key.pem": files.key(user),
  };
  return Object.fromEntries(
    Object.entries(config).map(([key, value]) => [
      key.replace(/\.pem$/, ".location"),
      paths[key] ?? value,
    ]),
  );
}
