import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { downloadJars } from "../../../../../src/kit/targets/kafka/download.ts";
import { startRepository, temporaryFolder } from "./fixtures.ts";

async function download(url: string): Promise<string> {
  const directory = temporaryFolder();
  const jars = { "a.jar": createHash("sha256").update("classes").digest("hex") };
  await downloadJars(jars, { url, directory, retryDelayMs: 0 });
  return readFileSync(join(directory, "a.jar"), "utf8");
}

function useFakeTimeouts({ shouldAdvanceTime = false } = {}): void {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"], shouldAdvanceTime });
  onTestFinished(() => void vi.useRealTimers());
}

describe("downloadJars", () => {
  test("retries server errors and corrupt downloads", async () => {
    const { url, responses } = await startRepository();
    responses.set("a.jar", [503, 429, "clas", "classes"]);
    expect(await download(url)).toBe("classes");
  });

  test("rejects a jar that differs from the pinned one", async () => {
    const { url, responses } = await startRepository();
    responses.set("a.jar", ["tampered"]);
    await expect(download(url)).rejects.toThrow("does not have the checksum that Holdfast expects");
  });

  test("follows a redirect to another host, without the credentials", async () => {
    const mirror = await startRepository();
    const storage = await startRepository();
    mirror.responses.set("a.jar", [new URL(`${storage.url}/a.jar`)]);
    storage.responses.set("a.jar", ["classes"]);
    expect(await download(mirror.url.replace("//", "//ann:secret@"))).toBe("classes");
    expect(storage.requests.map(({ headers }) => headers.authorization)).toEqual([undefined]);
  });

  test("reaches the repository through the proxy in the environment", async () => {
    const { server, url, responses } = await startRepository();
    const { origin, hostname, port } = new URL(url);
    const tunnels: (string | undefined)[] = [];
    server.on("connect", (request, socket) => {
      tunnels.push(request.url);
      socket.write("HTTP/1.1 200 OK\r\n\r\n");
      pipeline(socket, connect(Number(port), hostname), socket, () => undefined);
    });
    responses.set("a.jar", ["classes"]);
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv("no_proxy", "").stubEnv("https_proxy", undefined).stubEnv("HTTPS_PROXY", origin);
    // The tunnel opens, but this repository has no TLS.
    await expect(download("https://maven.invalid/maven2")).rejects.toThrow("Failed to download");
    expect(tunnels).toContain("maven.invalid:443");
    vi.stubEnv("http_proxy", origin);
    expect(await download("http://maven.invalid/maven2")).toBe("classes");
  });

  test.for(["http", "https"])("shows the status with which a proxy rejects %s", async (scheme) => {
    const { server, url } = await startRepository();
    server
      .removeAllListeners("request")
      .on("request", (_, response) => response.writeHead(407).end());
    server.on("connect", (_, socket) =>
      socket.on("error", () => undefined).end("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n"),
    );
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv("no_proxy", "")
      .stubEnv("NO_PROXY", "")
      .stubEnv(`${scheme}_proxy`, new URL(url).origin);
    await expect(download(url.replace("http", scheme))).rejects.toThrow(/a\.jar: .*\b407\b/);
  });

  test("leaves the other requests of the process out of the proxy", async () => {
    const proxy = await startRepository();
    const { url, responses } = await startRepository();
    responses.set("a.jar", ["direct"]);
    onTestFinished(() => void vi.unstubAllEnvs());
    vi.stubEnv("no_proxy", "").stubEnv("http_proxy", new URL(proxy.url).origin);
    const downloading = download(url).catch(() => "failed");
    await once(proxy.server, "connection");
    expect(await (await fetch(`${url}/a.jar`)).text()).toBe("direct");
    expect(await downloading).toBe("failed");
  });

  test("gives up on a repository that sends nothing", async () => {
    const { server, url } = await startRepository();
    // The delays between the attempts must pass on their own.
    useFakeTimeouts({ shouldAdvanceTime: true });
    server.removeAllListeners("request").on("request", () => vi.advanceTimersByTime(30_000));
    await expect(download(url)).rejects.toThrow("a.jar: no data arrived for 30 s.");
  });

  test("waits for a slow download for as long as it makes progress", async () => {
    useFakeTimeouts();
    using _ = vi.spyOn(globalThis, "fetch").mockImplementation((_url, options) => {
      async function* trickle(): AsyncGenerator<Buffer> {
        for (const letter of "classes") {
          await vi.advanceTimersByTimeAsync(29_000);
          options!.signal!.throwIfAborted();
          yield Buffer.from(letter);
        }
      }
      return Promise.resolve(new Response(ReadableStream.from(trickle())));
    });
    expect(await download("http://maven.invalid/maven2")).toBe("classes");
  });

  test("names the URL, the cause and the remedy if the repository is unreachable", async () => {
    const { url, close } = await startRepository();
    close();
    await expect(download(url)).rejects.toThrow(
      new RegExp(`^Failed to download ${url}/a.jar: connect ECONNREFUSED .*HOLDFAST_MAVEN_MIRROR`),
    );
  });

  test("sends the credentials in its URL, does not retry a rejection, and never prints them", async () => {
    const { url, responses, requests } = await startRepository();
    responses.set("a.jar", [401]);
    await expect(download(url.replace("//", "//ann:s%40cret@"))).rejects.toThrow(
      `Failed to download ${url}/a.jar: HTTP 401`,
    );
    expect(requests.map(({ headers }) => headers.authorization)).toEqual([
      `Basic ${btoa("ann:s@cret")}`,
    ]);
    await expect(download("ann:secret@nexus")).rejects.toThrow(/^(?!.*secret).*not an http/);
  });
});
