import type { Locator, Page } from "playwright-core";
import { expect } from "vitest";
import { axeViolations, WAIT_MS } from "../../support/browser.ts";

/** A user of the console, who finds things by their roles and labels. Every step waits for its target. */
export class User {
  readonly page: Page;

  constructor(page: Page) {
    this.page = page;
  }

  /** Follows the links with these texts, one after another. */
  async follow(...links: readonly string[]): Promise<void> {
    for (const name of links) {
      await this.page.getByRole("main").getByRole("link", { name, exact: true }).click();
    }
  }

  /** Opens a section from the top bar, then follows links. */
  async visit(section: string, ...links: readonly string[]): Promise<void> {
    await this.page.getByRole("banner").getByRole("link", { name: section }).click();
    await this.page.getByRole("heading", { level: 1, name: section }).waitFor();
    await this.follow(...links);
  }

  async press(name: string, within: Locator | Page = this.page): Promise<void> {
    await within.getByRole("button", { name, exact: true }).click();
  }

  /** Sets inputs and selects, by their labels. */
  async fill(
    fields: Readonly<Record<string, string>>,
    within: Locator | Page = this.page,
  ): Promise<void> {
    for (const [label, value] of Object.entries(fields)) {
      const field = within.getByLabel(label, { exact: true });
      await field.waitFor();
      if ((await field.and(this.page.locator("select")).count()) > 0)
        await field.selectOption(value);
      else await field.fill(value);
    }
  }

  /** Opens a dialog with a button, fills in its form and submits it. Fails with the form's error, if any. */
  async submit(button: string, fields: Readonly<Record<string, string>> = {}): Promise<void> {
    await this.press(button);
    const dialog = this.page.getByRole("dialog");
    await dialog.waitFor();
    await this.fill(fields, dialog);
    await dialog.locator("button.primary").click();
    await dialog.filter({ hasNot: this.page.getByRole("alert") }).waitFor({ state: "hidden" });
    expect(await dialog.allInnerTexts()).toEqual([]);
  }

  /** The value of the tile with this label. */
  tile(label: string): Locator {
    return this.page.locator(`.tiles dt:text-is("${label}") + dd`);
  }

  /** The rows of the table with this label, without its heading. */
  rows(label: string): Locator {
    return this.page.getByRole("table", { name: label, exact: true }).locator("tbody tr");
  }

  /** Waits until the text of the matching elements, with white space collapsed, contains or matches `expected`. */
  async sees(locator: Locator, expected: string | RegExp): Promise<void> {
    const read = async () => (await locator.allInnerTexts()).join(" ").replace(/\s+/g, " ").trim();
    await expect.poll(read, { timeout: WAIT_MS, interval: 100 }).toMatch(expected);
  }

  /** Whether an element hides a part of its content. */
  isCutOff(locator: Locator): Promise<boolean> {
    type Box = Record<`${"scroll" | "client"}${"Width" | "Height"}`, number>;
    return locator.evaluate(
      (box: Box) => box.scrollWidth > box.clientWidth || box.scrollHeight > box.clientHeight,
    );
  }

  /** Checks the page with axe, and that it does not scroll sideways. */
  async checksAccessibility(): Promise<void> {
    // An update of the page while axe is running can cause a false violation, but not a lasting one.
    await expect.poll(() => axeViolations(this.page), { timeout: WAIT_MS }).toEqual([]);
    expect(await this.page.evaluate("document.documentElement.scrollWidth <= innerWidth")).toBe(
      true,
    );
  }
}
