import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { LeaderCache } from "../../../../../kafka/cluster/leader-cache.ts";
import { LIMIT_KEPT_MS, RequestLimit } from "../../../../../kafka/cluster/request-limit.ts";
import { FrameReader } from "../../../../../kafka/connection/frame-reader.ts";
import { scram } from "../../../../../kafka/connection/scram.ts";
import { NO_UUID } from "../../../../../kafka/protocol/wire.ts";

test("scram() produces the messages of RFC 7677, and rejects a wrong server signature", async () => {
  const nonce = "rOprNGfwEbeRWgbNEkqO";
  const both = `${nonce}%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0`;
  const sent: string[] = [];
  const run = (verdict: string) =>
    scram(
      async (text) => (sent.push(text) % 2 === 1 ? `r=${both},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096` : verdict),
      { digest: "sha256", username: "user", password: "pencil", nonce },
    );
  await run("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
  assert.deepEqual(sent, [
    `n,,n=user,r=${nonce}`,
    `c=biws,r=${both},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=`,
  ]);
  await assert.rejects(run("v=AAAA"), /SCRAM signature is invalid/);
});

test("FrameReader returns the same frames wherever the bytes are split, and detects HTTP and TLS", () => {
  const bytes = Buffer.from("0000000600000001aabb0000000400000002", "hex");
  for (let at = 1; at < bytes.length; at++) {
    const reader = new FrameReader();
    const frames = [bytes.subarray(0, at), bytes.subarray(at)].flatMap((chunk) => reader.push(chunk));
    assert.deepEqual(
      frames.map(({ id, body }) => `${id} ${body.toString("hex")}`),
      ["1 aabb", "2 "],
    );
  }
  assert.throws(() => new FrameReader().push(Buffer.from("HTTP/1.1 400")), /not in the Kafka protocol/);
  assert.throws(() => new FrameReader().push(Buffer.from("15030300020250", "hex")), /uses TLS/);
});

suite("RequestLimit", () => {
  const reset = async () => "reset" as const;

  test("suspects the request size from the second reset, and lets a limit expire", async () => {
    const limit = new RequestLimit(1_000_000);
    assert.equal(await limit.isTooLarge(800_000, reset), false);
    assert.equal(await limit.isTooLarge(800_000, reset), true);
    assert.equal(await limit.isTooLarge(400_000, reset), true);
    limit.halve(400_000, 0);
    assert.deepEqual([limit.bytesMax(1), limit.bytesMax(LIMIT_KEPT_MS)], [200_000, 1_000_000]);
  });

  test("does not count the probes of a larger request", async () => {
    const limit = new RequestLimit(1_000_000);
    const results = (["reset", "reset", "inconclusive", "reset", "passed"] as const).values();
    const probe = async () => results.next().value ?? assert.fail("too many probes");
    for (const bytes of [800_000, 800_000, 20_000]) assert.equal(await limit.isTooLarge(bytes, probe), false);
    assert.ok(results.next().done);
  });

  test("stays at the configured size after a larger line has passed", () => {
    const limit = new RequestLimit(100_000);
    limit.halve(400_000, 0);
    limit.passed(300_000);
    assert.equal(limit.bytesMax(1), 100_000);
  });

  test("does not blame a size that succeeds between the resets", async () => {
    const limit = new RequestLimit(1_000_000);
    for (let cut = 0; cut < 10; cut++) {
      assert.equal(await limit.isTooLarge(800_000, reset), false);
      limit.passed(800_000);
    }
  });
});

test("LeaderCache ignores an older leader epoch until the current leader fails", () => {
  const leaders = new LeaderCache();
  const learn = (port: number, leaderEpoch: number) => {
    leaders.update({
      nodes: new Map([[1, { host: "k", port }]]),
      topics: [
        {
          name: "t",
          id: NO_UUID,
          errorCode: 0,
          partitions: [{ index: 0, leaderId: 1, leaderEpoch, preferredLeaderId: 1, replicas: 1, inSync: 1 }],
        },
      ],
    });
    return leaders.of({ topic: "t", partition: 0 }) ?? assert.fail();
  };
  const first = learn(1, 5);
  assert.equal(learn(2, 4).address, "k:1");
  leaders.failed(first);
  assert.equal(learn(2, 0).address, "k:2");
});
