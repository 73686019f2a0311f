import { expect, onTestFinished, test, vi } from "vitest";
import { auditCommand } from "../../../../src/cli/cluster/audit.ts";
import { Script } from "../../audit/checks/support/script.ts";

vi.mock("../../../../src/run/engine/saved/saved-audit.ts", () => ({
  auditSavedRun() {
    const script = new Script();
    script.send(["a"]);
    return script.audit();
  },
}));

test("prints the verdict although the report cannot be written", async () => {
  const write = vi.spyOn(process.stdout, "write").mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  const args = ["--from", "saved", "--report", "/dev/null/report"];
  await expect(auditCommand().parseAsync(args, { from: "user" })).rejects.toThrow(
    "Cannot write the report",
  );
  expect(write).toHaveBeenCalledWith(expect.stringContaining("PASSED"));
});
