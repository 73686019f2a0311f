import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";

const SENTENCE =
  "Holdfast does not run on Windows itself: install WSL with `wsl --install`, and run it there.\n";
const PRETEND = `Object.defineProperty(process, "platform", { value: "win32" });`;

test.each([
  "bin/holdfast cluster up",
  "bin/holdfast run -- true",
  "bin/holdfast broker",
  "bin/broker",
])("%s says that Windows needs WSL", (line) => {
  const args = ["--import", `data:text/javascript,${PRETEND}`, ...line.split(" ")];
  const result = spawnSync(process.execPath, args, { encoding: "utf8" });
  expect(result).toMatchObject({ status: 1, stdout: "", stderr: SENTENCE });
});

test.each(["startCluster", "run", "explore", "createBroker"])(
  "%s() says that Windows needs WSL",
  (name) => {
    const script = `
    ${PRETEND}
    const holdfast = await import("holdfast-kafka");
    await holdfast.${name}({}).catch((error) => console.log(error.message));`;
    const result = spawnSync(process.execPath, ["--input-type=module", "-e", script], {
      encoding: "utf8",
    });
    expect(result).toMatchObject({ status: 0, stdout: SENTENCE, stderr: "" });
  },
);
