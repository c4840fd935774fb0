import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  digestOf,
  isReached,
  readStaged,
  readSwitch,
  rolloutPercentile,
} from "../../../../conf/fleet/staging.ts";

const HOSTS = Array.from({ length: 2_000 }, (_, index) => ({ ip: `10.0.${index >> 8}.${index & 255}` }));
const reached = (id: string, percent: number) =>
  new Set(HOSTS.filter((host) => isReached(host, { id, percent })));

suite("isReached()", () => {
  test("reaches about the requested percentage of hosts, from none to all", () => {
    assert.equal(reached("r", 0).size, 0);
    assert.equal(reached("r", 100).size, HOSTS.length);
    for (const percent of [1, 10, 50]) {
      const expected = (HOSTS.length * percent) / 100;
      assert.ok(Math.abs(reached("r", percent).size - expected) < 3 * Math.sqrt(expected), `${percent} %`);
    }
  });

  test("keeps the hosts of a step in the next one", () => {
    assert.ok(reached("r", 10).isSubsetOf(reached("r", 10.5)));
  });

  test("picks different first hosts for each rollout", () => {
    assert.ok(reached("r1", 10).intersection(reached("r2", 10)).size < 40);
  });
});

test("rolloutPercentile() and digestOf() are stable across agent versions", () => {
  assert.equal(rolloutPercentile({ ip: "10.0.0.1" }, { id: "r" }).toFixed(6), "27.021676");
  assert.equal(digestOf("abc"), "ba7816bf8f01cfea");
  assert.equal(digestOf(Buffer.from("abc")), digestOf("abc"));
});

suite("readSwitch() and readStaged()", () => {
  test("ignore fields of a newer version", () => {
    assert.deepEqual(readSwitch(Buffer.from('{"id":"r","percent":0.5,"new":1}')), { id: "r", percent: 0.5 });
    const staged = { rollout: "r", replaces: null, value: "[]" };
    assert.deepEqual(readStaged(Buffer.from(JSON.stringify({ ...staged, new: 1 }))), staged);
  });

  test("return undefined for unreadable values", () => {
    assert.equal(readSwitch(undefined), undefined);
    for (const text of ["", "{", "null", "[]", '{"id":"r","percent":101}', '{"rollout":"r","value":"[]"}']) {
      assert.equal(readSwitch(Buffer.from(text)), undefined, text);
      assert.equal(readStaged(Buffer.from(text)), undefined, text);
    }
  });
});
