import { expect, onTestFinished, test } from "vitest";
import { LOOPBACK, PortReservations } from "../../../../../src/kit/targets/nodes/ports.ts";

function reservations(): PortReservations {
  const ports = new PortReservations(LOOPBACK);
  onTestFinished(() => ports.release());
  return ports;
}

test("a reserved block is not given out again, although the node's own ports are not bound", async () => {
  const { client } = await reservations().reserve(undefined);
  const other = await reservations().reserve(client);
  expect(Math.abs(other.client - client)).toBeGreaterThanOrEqual(4);
});

test("rejects a base port that leaves no ports for the last node", async () => {
  await expect(reservations().fixed(65_500, 1)).rejects.toMatchObject({ code: "INVALID_ARGUMENT" });
});
