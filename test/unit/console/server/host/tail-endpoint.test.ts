import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { test } from "node:test";
import { TAIL_ROW_BYTES_MAX } from "../../../../../conf/fleet/tail-query.ts";
import { TailEndpoint } from "../../../../../console/server/host/tail-endpoint.ts";
import { serve } from "./fixture.ts";

async function harness() {
  const endpoint = new TailEndpoint();
  const server = await serve((request, response) => void endpoint.serve(request, response));
  const slot = endpoint.reserve();
  const authorize = () => slot.authorize(createHash("sha256").update("right").digest("hex"));
  const post = async ({ secret = "right", id = slot.id, body = "" }) => {
    const headers = { authorization: `Bearer ${secret}` };
    return (await fetch(`${server.url}/agents/lines/${id}`, { method: "POST", headers, body })).status;
  };
  const rows = async () => Readable.from(await slot.upload).toArray();
  return { ...server, authorize, post, rows };
}

test("TailEndpoint accepts only the upload with the right secret, even if it arrives before the hash", async () => {
  using endpoint = await harness();
  const [wrong, right] = [
    endpoint.post({ secret: "wrong" }),
    endpoint.post({ body: '[{"skipped":3}]\n[]\n' }),
  ];
  assert.equal(await endpoint.post({ id: "00" }), 403);
  endpoint.authorize();
  assert.deepEqual([await wrong, await right, await endpoint.post({})], [403, 200, 403]);
  assert.deepEqual(await endpoint.rows(), [[{ skipped: 3 }], []]);
});

test("TailEndpoint ends an upload at a malformed or oversized row", async () => {
  for (const bad of ['[{"skipped":-1}]\n', `${" ".repeat(2 * TAIL_ROW_BYTES_MAX)}[]\n`]) {
    using endpoint = await harness();
    endpoint.authorize();
    const posted = endpoint.post({ body: `[]\n${bad}[]\n` }).catch(() => undefined);
    assert.deepEqual(await endpoint.rows(), [[]]);
    await posted;
  }
});
