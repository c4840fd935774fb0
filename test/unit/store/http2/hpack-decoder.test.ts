import assert from "node:assert/strict";
import { test } from "node:test";
import { HpackDecoder } from "../../../../store/http2/hpack-decoder.ts";
import { encodeHeaders } from "../../../../store/http2/hpack-encoder.ts";
import { ERROR } from "../../../../store/http2/protocol.ts";

const GET = "828684";

function decode(decoder: HpackDecoder, hex: string) {
  const bytes = Buffer.from(`ff${hex}ff`, "hex");
  const block = decoder.decode({ bytes, start: 1, end: bytes.length - 1 });
  assert.ok(block.kind === "request");
  return block;
}

test("HpackDecoder reads the requests of RFC 7541 C.4", () => {
  const decoder = new HpackDecoder();
  assert.equal(decode(decoder, "828684418cf1e3c2e5f23a6ba0ab90f4ff").method, "GET");
  assert.equal(decode(decoder, "828684be5886a8eb10649cbf").headers.get("cache-control"), "no-cache");
  const { path, headers } = decode(decoder, "828785bf408825a849e95ba97d7f8925a849e95bb8e8b4bf");
  assert.deepEqual([path, ...headers], ["/index.html", ["custom-key", "custom-value"]]);
});

test("HpackDecoder caches a block only while the table stays the same", () => {
  const decoder = new HpackDecoder();
  decode(decoder, `${GET}4001610131`);
  assert.equal(decode(decoder, `${GET}be`), decode(decoder, `${GET}be`));
  // Decoding the same bytes adds a table entry each time.
  decode(decoder, `${GET}4001610132`);
  decode(decoder, `${GET}4001610132`);
  assert.deepEqual(
    ["be", "bf", "c0"].map((index) => decode(decoder, GET + index).headers.get("a")),
    ["2", "2", "1"],
  );
  decode(decoder, `20${GET}`);
  assert.throws(() => decode(decoder, `${GET}be`), { code: ERROR.compression });
});

test("HpackDecoder rejects a short block that expands to oversized headers", () => {
  const hex = `${GET}40016164${"78".repeat(100)}${"be".repeat(500)}`;
  assert.throws(() => decode(new HpackDecoder(), hex), { code: ERROR.enhanceYourCalm });
});

test("HpackDecoder rejects a third table size update, an overlong integer and a truncated string", () => {
  for (const hex of [`202020${GET}`, "ff808080808000", `${GET}0001610261`]) {
    assert.throws(() => decode(new HpackDecoder(), hex), { code: ERROR.compression });
  }
});

test("encodeHeaders() encodes values at the boundaries of the length prefix", () => {
  for (const length of [0, 126, 127, 128, 254, 255, 6000]) {
    const hex = encodeHeaders({ a: "x".repeat(length) }).toString("hex");
    assert.equal(decode(new HpackDecoder(), GET + hex).headers.get("a"), "x".repeat(length));
  }
});
