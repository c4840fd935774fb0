// Runs the same commands with both tools on both servers. The four transcripts must match except for IDs and times.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Server } from "node:net";
import { after, before, suite, test } from "node:test";
import { Side } from "./side.ts";
import { type FullStep, type Parts, toFullStep } from "./steps.ts";

const PEER_URLS = 10;

/** Declares one test per part. All parts share the same four stores. */
export function paritySuite(name: string, parts: Parts): void {
  suite(name, () => {
    const sides: Side[] = [];
    /** Peer URLs for added members. Each closes connections immediately. */
    const peers: Server[] = Array.from({ length: PEER_URLS }, () =>
      createServer((socket) => socket.destroy()),
    );
    before(async () => {
      for (const peer of peers) await once(peer.listen(0, "127.0.0.1"), "listening");
      const peerUrls = peers.map((peer) => `http://127.0.0.1:${(peer.address() as AddressInfo).port}`);
      for (const server of ["etcd", "logstore"] as const) {
        for (const tool of ["etcdctl", "logctl"] as const)
          sides.push(await Side.start({ tool, server, peerUrls }));
      }
    });
    after(async () => {
      await Promise.all(sides.map((side) => side[Symbol.asyncDispose]()));
      for (const peer of peers) peer.close();
    });
    for (const [part, steps] of Object.entries(parts))
      test(part, () => compare(sides, steps.map(toFullStep)));
  });
}

/** Compares each side with the reference, which is etcdctl on etcd unless the step sets `differs`. */
async function compare(sides: readonly Side[], steps: readonly FullStep[]): Promise<void> {
  const expected = [];
  const actual = [];
  for (const step of steps) {
    const results = await Promise.all(
      sides.map(async (side) => ({ ...side.options, output: await side.run(step) })),
    );
    for (const { tool, server, output } of results) {
      assert.doesNotMatch(output.stderr, /goroutine|unknown (?:flag|command|option)/, step.line);
      const reference = results.find(
        (one) =>
          (step.differs !== "tools" || one.tool === tool) &&
          (step.differs !== "servers" || one.server === server),
      );
      if (JSON.stringify(output) === JSON.stringify(reference?.output)) continue;
      const what = `${tool} on ${server}: ${step.line}`;
      expected.push({ what, ...reference?.output });
      actual.push({ what, ...output });
    }
  }
  assert.deepEqual(actual, expected);
}
