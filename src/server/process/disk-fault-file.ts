import { readFileSync } from "node:fs";
import type { Logger } from "../../base/logger.ts";
import { parseFaultRules } from "../../storage/disk/fault-file.ts";
import { type FaultRule, FaultRuleError } from "../../storage/disk/fault-rules.ts";
import { type Dependencies, DiskFaults } from "./disk-faults.ts";

export interface DiskFaultFileOptions {
  /** The rules file named by `holdfast.disk.faults`. */
  readonly path: string;
  /** Whether the page cache is emulated, so that faults can also be injected below it. */
  readonly isPageCacheEmulated: boolean;
}

/** The disk faults that the `holdfast.disk.faults` file lists. */
export class DiskFaultFile {
  readonly faults: DiskFaults;
  readonly #logger: Logger;
  readonly #options: DiskFaultFileOptions;

  private constructor(dependencies: Dependencies, options: DiskFaultFileOptions) {
    this.faults = new DiskFaults(dependencies);
    this.#logger = dependencies.logger;
    this.#options = options;
  }

  /** Loads the rules file. Throws FaultRuleError, whose message names the file. */
  static load(dependencies: Dependencies, options: DiskFaultFileOptions): DiskFaultFile {
    const file = new DiskFaultFile(dependencies, options);
    file.faults.setRules(file.#read(), options.path);
    return file;
  }

  /** Reloads the rules file. If it is invalid, logs the error and keeps the current rules. */
  reload(): void {
    try {
      this.faults.setRules(this.#read(), this.#options.path);
    } catch (error) {
      if (!(error instanceof FaultRuleError)) throw error;
      this.#logger.error(
        {},
        `Keeping the current disk faults, because the file is invalid: ${error.message}`,
      );
    }
  }

  #read(): readonly FaultRule[] {
    const { path, isPageCacheEmulated } = this.#options;
    try {
      const rules = parseFaultRules(readText(path));
      const index = rules.findIndex(({ at }) => at === "device");
      if (index >= 0 && !isPageCacheEmulated) {
        throw new FaultRuleError(
          `rule ${index + 1}: "at": "device" requires holdfast.disk.page.cache=file or process, because faults cannot ` +
            "be injected below the operating system's page cache",
        );
      }
      return rules;
    } catch (error) {
      if (!(error instanceof FaultRuleError)) throw error;
      throw new FaultRuleError(`holdfast.disk.faults=${path}: ${error.message}`, { cause: error });
    }
  }
}

function readText(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    throw new FaultRuleError(`cannot read the file (${reason})`, { cause: error });
  }
}
