import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { test } from "node:test";
import { TAIL_ROW_BYTES_MAX } from "../../../../conf/fleet/tail-query.ts";
import { TailEndpoint } from "../../../../console/server/host/tail-endpoint.ts";
import { serve } from "./fixture.ts";

async function harness() {
  const door = new TailEndpoint();
  const server = await serve((request, response) => void door.serve(request, response));
  const expected = door.reserve();
  const admit = () => expected.authorize(createHash("sha256").update("right").digest("hex"));
  const post = async ({ secret = "right", id = expected.id, body = "" }) => {
    const headers = { authorization: `Bearer ${secret}` };
    return (await fetch(`${server.url}/agents/lines/${id}`, { method: "POST", headers, body })).status;
  };
  const rows = async () => Readable.from(await expected.upload).toArray();
  return { ...server, admit, post, rows };
}

test("LinesDoor lets one call in, the one with the secret, also if that comes before its hash", async () => {
  using door = await harness();
  const [wrong, right] = [door.post({ secret: "wrong" }), door.post({ body: '[{"skipped":3}]\n[]\n' })];
  assert.equal(await door.post({ id: "00" }), 403);
  door.admit();
  assert.deepEqual([await wrong, await right, await door.post({})], [403, 200, 403]);
  assert.deepEqual(await door.rows(), [[{ skipped: 3 }], []]);
});

test("LinesDoor ends a call at what is no row, and at a row without an end", async () => {
  for (const bad of ['[{"skipped":-1}]\n', `${" ".repeat(2 * TAIL_ROW_BYTES_MAX)}[]\n`]) {
    using door = await harness();
    door.admit();
    const posted = door.post({ body: `[]\n${bad}[]\n` }).catch(() => undefined);
    assert.deepEqual(await door.rows(), [[]]);
    await posted;
  }
});
