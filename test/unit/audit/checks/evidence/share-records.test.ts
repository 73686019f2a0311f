import { expect, test } from "vitest";
import { passOf } from "../../../../../src/audit/checks/evidence/consumers.ts";
import { Evidence } from "../../../../../src/audit/checks/evidence/evidence.ts";
import { endOf } from "../../../../../src/audit/checks/evidence/share-records.ts";
import { Script } from "../support/script.ts";

function progressAfter(play: (script: Script) => void) {
  const script = new Script();
  script.sendUnique(6);
  play(script);
  const { consumers, logs, transactions } = new Evidence(script.source());
  return consumers.progressOn(logs.all[0]!, transactions)[0]!;
}

function outcomesAfter(play: (script: Script) => void) {
  const progress = progressAfter(play);
  return [0, 1, 2, 3, 4, 5].map((offset) => passOf(progress, offset)?.outcome ?? "pending");
}

test("a share group passes each record on its own", () => {
  expect(
    outcomesAfter((script) => {
      script.acquire(1, 4);
      script.acknowledge("accept", 4);
      script.acknowledge("reject", 3);
      script.acknowledge("release", 2);
    }),
  ).toEqual(["skipped", "pending", "pending", "rejected", "accepted", "pending"]);
});

test("the last delivery is final, however it ends, unless the record is accepted", () => {
  expect(
    outcomesAfter((script) => {
      script.acquire(0, 2, 3, { deliveryCountLimit: 3 });
      script.acquire(3, 3, 2, { deliveryCountLimit: 3 });
      script.acknowledge("release", 0);
      script.acknowledge("accept", 2);
      script.acknowledge("release", 3);
    }).slice(0, 4),
  ).toEqual(["exhausted", "exhausted", "accepted", "pending"]);
});

test("a later delivery undoes an accept, and only its own member can accept it", () => {
  expect(
    outcomesAfter((script) => {
      script.acquire(0, 1);
      script.acknowledge("accept", 0);
      script.acquire(0, 1, 2, { memberId: "other" });
      script.acknowledge("accept", 1);
    }).slice(0, 2),
  ).toEqual(["pending", "pending"]);
});

test("an acknowledgement of offsets that were never delivered passes none", () => {
  expect(
    outcomesAfter((script) => {
      script.acquire(0, 0);
      script.acknowledge("accept", -5, Number.MAX_SAFE_INTEGER);
    }).slice(0, 2),
  ).toEqual(["accepted", "pending"]);
});

test.each<[string, (script: Script) => unknown, number]>([
  ["released", (script) => script.acknowledge("release", 0), 2],
  ["lock-expiry", (script) => script.wait(30_000), 2],
  ["disconnect", (script) => script.wait(29_000), 2],
  [
    "disconnect",
    (script) => {
      script.wait(20_000);
      script.acknowledge("renew", 0);
      script.wait(20_000);
    },
    2,
  ],
  [
    "failed-acknowledgement",
    (script) => {
      script.acknowledge("accept", 0);
      script.wait(30_000);
    },
    2,
  ],
  [
    "lock-expiry",
    (script) => {
      script.wait(30_000);
      script.acknowledge("accept", 0);
    },
    2,
  ],
  ["leader-change", (script) => script.elect(2), 2],
  ["leader-change", (script) => script.acknowledge("accept", 0), 1],
])("a delivery that has ended with %s is told from the others", (expected, between, count) => {
  const { records } = progressAfter((script) => {
    script.acquire(0, 0);
    between(script);
    script.acquire(0, 0, count);
  });
  const [first, second] = records!.deliveriesOf(0);
  expect(endOf(first!, second!)).toBe(expected);
});
