// The registries of the rehearsal. Each listens on 127.0.0.1, keeps its files in a folder, and requires a login to upload.
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { outputOf, RunningProgram, runProgram } from "../../support/programs.ts";
import { PEERS_FOLDER } from "../../support/python.ts";
import { until } from "../../support/until.ts";
import { createPortal } from "./portal.ts";

/** The folder into which install-tools.sh installs. */
export const TOOLS = join(PEERS_FOLDER, "rehearsal");
const VERDACCIO = "verdaccio@6.10.4";
const USERNAME = "owner";
const PASSWORD = "rehearsal";
const PASSWORD_BCRYPT = "$2b$04$bnlPgtnM5RbS/LHrTPWuYOidAxYnUEx4oGYsLla8T2aPb4SSvO7ZK";

export type Variables = Readonly<Record<string, string>>;

export interface Registry {
  /** The variables with which the release scripts upload to the registry. */
  readonly owner: Variables;
  /** The variables with which a user installs from it. Other packages come from the usual registry. */
  readonly user: Variables;
  readonly stop: () => Promise<void>;
}

export async function startVerdaccio(folder: string, port: number): Promise<Registry> {
  const url = `http://127.0.0.1:${port}/`;
  const config = await write(join(folder, "verdaccio.yaml"), {
    listen: url,
    storage: "npm",
    max_body_size: "100mb",
    auth: { htpasswd: { file: "npm.htpasswd" } },
    uplinks: { usual: { url: (await outputOf("npm", ["config", "get", "registry"])).trim() } },
    packages: {
      "holdfast*": { access: "$all", publish: "$authenticated" },
      "**": { access: "$all", proxy: "usual" },
    },
  });
  const prefix = join(PEERS_FOLDER, VERDACCIO);
  const program = join(prefix, "bin/verdaccio");
  if (!existsSync(program))
    await outputOf("npm", ["install", "--global", `--prefix=${prefix}`, VERDACCIO]);
  const stop = await serve(folder, url, program, ["--config", config]);
  const response = await fetch(`${url}-/user/org.couchdb.user:${USERNAME}`, {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ name: USERNAME, password: PASSWORD }),
  });
  const { token } = (await response.json()) as { token: string };
  // Verdaccio has no trusted publishing, so the owner is logged in.
  await write(join(folder, ".npmrc"), `//127.0.0.1:${port}/:_authToken=${token}\n`);
  const user = { npm_config_registry: url, npm_config_audit: "false" };
  return { owner: user, user, stop };
}

export async function startPypiserver(folder: string, port: number): Promise<Registry> {
  const url = `http://127.0.0.1:${port}/`;
  const hash = createHash("sha1").update(PASSWORD).digest("base64");
  const passwords = await write(join(folder, "pypi.htpasswd"), `__token__:{SHA}${hash}\n`);
  const storage = join(folder, "pypi");
  await mkdir(storage);
  const args = ["run", "--host=127.0.0.1", `--port=${port}`, `--passwords=${passwords}`, storage];
  const stop = await serve(folder, url, `${TOOLS}/bin/pypi-server`, args);
  const user = { PIP_INDEX_URL: `${url}simple/` };
  // pypiserver redirects to PyPI for a package that it lacks, and the release scripts cannot follow.
  const owner = { ...user, PIP_RETRIES: "0", TWINE_REPOSITORY_URL: url, PYPI_TOKEN: PASSWORD };
  return { owner, user, stop };
}

export async function startMavenDirectory(folder: string, port: number): Promise<Registry> {
  const directory = join(folder, "maven");
  const portal = createPortal(directory, `${USERNAME}:${PASSWORD}`);
  const url = await portal.listen({ host: "127.0.0.1", port });
  await mkdir(join(folder, ".m2"));
  await write(
    join(folder, ".m2/settings.xml"),
    `<settings><profiles><profile>
      <activation><activeByDefault>true</activeByDefault></activation>
      <repositories><repository>
        <id>rehearsal</id>
        <url>file://${directory}</url>
        <releases><checksumPolicy>fail</checksumPolicy></releases>
      </repository></repositories>
    </profile></profiles></settings>`,
  );
  return {
    owner: {
      MAVEN_PORTAL_URL: url,
      MAVEN_USERNAME: USERNAME,
      MAVEN_PASSWORD: PASSWORD,
      MAVEN_NAMESPACE: /<groupId>(.+?)</.exec(await readFile("packages/java/pom.xml", "utf8"))![1]!,
      MAVEN_DEVELOPER: "Owner & Co",
      ...(await createSigningKey(folder)),
    },
    user: { MAVEN_OPTS: `-Duser.home=${folder}` },
    stop: () => portal.close(),
  };
}

/** It uses TLS, so that the release scripts need no flag for plain HTTP. Docker trusts any certificate on 127.0.0.1. */
export async function startDockerRegistry(folder: string, port: number): Promise<Registry> {
  const addr = `127.0.0.1:${port}`;
  const tls = { certificate: join(folder, "oci.crt"), key: join(folder, "oci.key") };
  const request = "req -x509 -noenc -subj /CN=rehearsal -addext subjectAltName=IP:127.0.0.1";
  await outputOf("openssl", [...request.split(" "), "-out", tls.certificate, "-keyout", tls.key]);
  const path = await write(join(folder, "oci.htpasswd"), `${USERNAME}:${PASSWORD_BCRYPT}\n`);
  const config = await write(join(folder, "oci.yaml"), {
    version: "0.1",
    http: { addr, tls },
    storage: { filesystem: { rootdirectory: join(folder, "oci") } },
    auth: { htpasswd: { realm: "rehearsal", path } },
  });
  // This registry also requires the login for a download.
  await write(join(folder, "config.json"), {
    auths: { [addr]: { auth: btoa(`${USERNAME}:${PASSWORD}`) } },
  });
  const OCI_NAMESPACE = `${addr}/${USERNAME}`;
  const login = { OCI_USERNAME: USERNAME, OCI_PASSWORD: PASSWORD };
  return {
    owner: {
      OCI_NAMESPACE,
      ...login,
      SSL_CERT_FILE: tls.certificate,
      // Otherwise the confined client, and not the Docker engine, would fetch the token for the base image.
      BUILDKIT_NO_CLIENT_TOKEN: "true",
    },
    user: { OCI_NAMESPACE, DOCKER_CONFIG: folder },
    stop: await serve(folder, `https://${addr}/`, `${TOOLS}/bin/docker-registry`, [
      "serve",
      config,
    ]),
  };
}

async function createSigningKey(folder: string): Promise<Variables> {
  const GPG_PASSPHRASE = "a passphrase";
  const flags = ["--batch", "--pinentry-mode=loopback", `--passphrase=${GPG_PASSPHRASE}`];
  const gpg = (...args: string[]) => outputOf("gpg", [`--homedir=${folder}`, ...flags, ...args]);
  await gpg("--quick-generate-key", "Owner", "ed25519");
  return { GPG_PASSPHRASE, GPG_PRIVATE_KEY: await gpg("--armor", "--export-secret-keys") };
}

/** Starts a server, waits until it responds, and returns the function that stops it. */
async function serve(folder: string, url: string, program: string, args: readonly string[]) {
  const server = new RunningProgram(folder, program, args);
  await until(
    async () => (await runProgram("curl", ["--insecure", url])).exitCode === 0,
    `${program} responds`,
    () => Promise.resolve(server.stdout + server.stderr),
  );
  return () => server.stop();
}

/** Writes text or JSON, and returns the path. */
async function write(path: string, contents: string | object): Promise<string> {
  await writeFile(path, typeof contents === "string" ? contents : JSON.stringify(contents));
  return path;
}
