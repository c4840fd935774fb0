import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { nodeDisk } from "../../../../../base/fs/node-disk.ts";
import {
  chooseIdentity,
  type IdentityFacts,
} from "../../../../../logagent/control/identity/choose-identity.ts";
import {
  findAddresses,
  isOtherMachine,
  type Machine,
  mergeFingerprints,
} from "../../../../../logagent/control/identity/machine.ts";
import { StoredIdentity } from "../../../../../logagent/control/identity/stored-identity.ts";
import { recordedLog } from "../../../../support/fakes/recorded-log.ts";
import { temporaryFolder } from "../../../../support/process.ts";
import { partitionFor } from "../../outputs/batching/partition-for.ts";

suite("chooseIdentity()", () => {
  const valid = { kind: "valid", config: { key: "", revision: 1, value: "[]" } } as const;
  const [OLD, NEW, LOOP] = ["10.0.0.7", "10.0.0.8", "127.0.0.1"];
  const cases: readonly [string, Partial<IdentityFacts>, string | undefined][] = [
    ["waits without an address", {}, undefined],
    ["waits with a loopback address alone", { shared: LOOP }, undefined],
    ["keeps its identity while the network is down", { current: OLD, keyState: "none" }, OLD],
    ["keeps its identity during a store outage", { current: OLD, address: NEW }, OLD],
    ["leaves an old address without a config", { current: OLD, keyState: "none", address: NEW }, NEW],
    [
      "follows a config under the new address",
      { current: OLD, keyState: "present", address: NEW, candidates: new Map([[NEW, valid]]) },
      NEW,
    ],
    [
      "does not follow a refused one",
      {
        current: OLD,
        keyState: "present",
        address: NEW,
        candidates: new Map([[NEW, { kind: "refused", reason: "" }]]),
      },
      OLD,
    ],
    [
      "keeps a loopback config that runs",
      { current: LOOP, keyState: "present", shared: LOOP, address: NEW, candidates: new Map([[NEW, valid]]) },
      LOOP,
    ],
    [
      "does not leave its own config for a loopback one",
      { current: NEW, keyState: "present", shared: LOOP, address: NEW, candidates: new Map([[LOOP, valid]]) },
      NEW,
    ],
    [
      "leaves a loopback config that the store has lost",
      { current: LOOP, keyState: "lost", shared: LOOP, address: NEW, candidates: new Map([[NEW, valid]]) },
      NEW,
    ],
    ["drops a shared address without a config", { current: "0.0.0.0", keyState: "none" }, undefined],
  ];
  const nothing = {
    current: undefined,
    keyState: "unknown" as const,
    address: undefined,
    shared: undefined,
    failures: [],
    candidates: new Map(),
  };
  for (const [name, facts, expected] of cases)
    test(name, () => assert.equal(chooseIdentity({ ...nothing, ...facts }), expected));
});

suite("findAddresses()", () => {
  /** Each endpoint's name is the local address that routes to it. */
  const machine: Machine = {
    fingerprint: () => ({ cards: [] }),
    addresses: () => ["10.0.0.5", "10.8.0.5"],
    routeTo: async (endpoint) => (endpoint === "gone" ? assert.fail("ENETUNREACH") : endpoint),
    mainAddress: async () => "10.0.0.5",
  };
  const addressBy = async (endpoints: readonly string[], known?: string) =>
    (await findAddresses(machine, endpoints, known)).address;

  test("uses the first route with a source address that is unique to the machine", async () => {
    assert.equal(await addressBy(["gone", "127.0.0.1", "10.8.0.5"]), "10.8.0.5");
    assert.equal(await addressBy(["gone", "127.0.0.1"]), undefined);
  });

  test("uses the main address instead of a loopback, link-local or wildcard one", async () => {
    for (const shared of ["0.0.0.0", "127.0.1.1", "::1", "::ffff:127.0.0.1", "169.254.3.4", "fe80::1"])
      assert.equal(await addressBy([shared]), "10.0.0.5");
  });

  test("keeps an address that the machine still has when a VPN takes over the route", async () => {
    assert.equal(await addressBy(["10.8.0.5"], "10.0.0.5"), "10.0.0.5");
    assert.equal(await addressBy(["10.8.0.5"], "10.0.0.4"), "10.8.0.5");
  });
});

test("isOtherMachine() compares every fingerprint field, and ignores missing ones", () => {
  const kept = { machineId: "m", hardwareId: "h", cards: ["a", "b"] };
  for (const change of [{ machineId: "x" }, { hardwareId: "x" }, { cards: ["x"] }])
    assert.equal(isOtherMachine(kept, { ...kept, ...change }), true);
  for (const now of [{ cards: [] }, { ...kept, cards: ["b", "x"] }])
    assert.equal(isOtherMachine(kept, now), false);
  assert.deepEqual(mergeFingerprints(kept, { cards: ["a"] }), kept);
});

suite("StoredIdentity", () => {
  const open = (text: string) => {
    const dataDir = temporaryFolder("identity");
    writeFileSync(join(dataDir, "identity.json"), text);
    return StoredIdentity.open({ disk: nodeDisk, dataDir }, recordedLog().log);
  };

  test("keeps the partitions of the address that an older agent stored", async () => {
    const sender = (await open('{"version":1,"ip":"10.0.0.7"}')).adopt("10.0.0.8");
    const file = { id: "a", path: "/a.log", acked: () => undefined, rejected: () => undefined };
    assert.equal(
      partitionFor({ ...file, ...sender }, undefined, 1000),
      partitionFor({ ...file, ip: "10.0.0.7" }, undefined, 1000),
    );
  });

  test("starts empty after a damaged file, and rejects a newer version", async () => {
    assert.deepEqual((await open('{"version":1,')).content, {});
    await assert.rejects(open('{"version":2}'), { code: "EVERSION" });
  });
});
