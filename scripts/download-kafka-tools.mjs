// Downloads the jars of Apache Kafka's tools for the Docker image, into the directory that is its argument.
// The Dockerfile bundles this script, because it imports TypeScript.
import { mkdirSync, renameSync } from "node:fs";
import { basename, join } from "node:path";
import { DEFAULT_KAFKA_VERSION } from "../src/kit/targets/kafka/distribution.ts";
import { downloadJars } from "../src/kit/targets/kafka/download.ts";
import { KAFKA_JARS, KAFKA_TOOL_JARS } from "../src/kit/targets/kafka/jars.generated.ts";
import { repositoryUrlOf } from "../src/kit/targets/kafka/maven-settings.ts";

const REMEDY =
  "The image needs the jars of Kafka's tools. Check the network and HTTPS_PROXY, or pass the URL of a Maven " +
  "repository that you can reach: --build-arg HOLDFAST_MAVEN_MIRROR=URL, or that variable with Compose.";

async function download(directory) {
  const jars = { ...KAFKA_JARS[DEFAULT_KAFKA_VERSION], ...KAFKA_TOOL_JARS };
  const url = repositoryUrlOf(process.env);
  mkdirSync(directory, { recursive: true });
  await downloadJars(jars, { url, directory, remedy: REMEDY, onProgress: console.log });
  // Give the files the names that they have in Kafka's distribution.
  for (const path of Object.keys(jars))
    renameSync(join(directory, path.replaceAll("/", ".")), join(directory, basename(path)));
}

download(process.argv[2]).catch((error) => {
  console.error(error.message);
  process.exitCode = 1;
});
