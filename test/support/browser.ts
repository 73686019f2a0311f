import { pathToFileURL } from "node:url";
import axe from "axe-core";
import { type Browser, type BrowserContextOptions, chromium, type Page } from "playwright-core";
import { afterAll, inject, onTestFinished } from "vitest";

/** The max time to wait for a page to reach a state. */
export const WAIT_MS = 180_000;

const executablePath = inject("chromium");
let browser: Promise<Browser> | undefined;

afterAll(async () => (await browser)?.close());

/** False if the global setup found no browser. It has then printed the reason. */
export const hasBrowser = executablePath !== null;

export interface OpenPage {
  readonly page: Page;
  /** The console errors, exceptions, dialogs and requests for other resources so far. */
  readonly problems: readonly string[];
}

/** Opens a URL for the current test. Requests for URLs that do not start with it count as problems. */
export async function openUrl(url: string, options: BrowserContextOptions = {}): Promise<OpenPage> {
  browser ??= chromium.launch({ executablePath: executablePath!, timeout: 0 });
  const page = await (await browser).newPage(options);
  onTestFinished(() => page.close());
  // Playwright's 30 s are too short on a busy machine.
  page.setDefaultTimeout(WAIT_MS);
  const problems: string[] = [];
  // Chromium logs a violation of the Content Security Policy as a console error.
  page.on("console", (message) => {
    if (/error|warning/.test(message.type())) problems.push(`console: ${message.text()}`);
  });
  page.on("pageerror", (error) => problems.push(`exception: ${error.message}`));
  page.on("dialog", (dialog) => {
    problems.push(`dialog: ${dialog.message()}`);
    void dialog.dismiss();
  });
  page.on("request", (request) => {
    if (new URL(request.url()).origin !== new URL(url).origin)
      problems.push(`request: ${request.url()}`);
  });
  await page.goto(url);
  return { page, problems };
}

/** Opens an HTML report for the current test, and waits until its first chart is drawn. */
export async function openPage(
  path: string,
  colorScheme: "light" | "dark" = "light",
): Promise<OpenPage> {
  const opened = await openUrl(pathToFileURL(path).href, { colorScheme, offline: true });
  await opened.page.locator(".chart canvas").first().waitFor();
  return opened;
}

/** Expands everything that is collapsed, and returns the accessibility rules that the page violates. */
export async function axeViolations(page: Page): Promise<string[]> {
  await page.evaluate(`document.querySelectorAll("details").forEach((each) => (each.open = true))`);
  await page.evaluate(axe.source);
  const { violations } = await page.evaluate<axe.AxeResults>("axe.run()");
  return violations.map(({ id, impact, nodes }) => `${id} (${impact}): ${nodes[0]?.html}`);
}
