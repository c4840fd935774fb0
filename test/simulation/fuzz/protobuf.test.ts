import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { ProtoFields } from "../../../store/backup/proto-fields.ts";
import { fuzz, mutated, readOrRefused } from "./fuzz.ts";
import { randomMessage } from "./random-message.ts";
import { pick } from "./seeds.ts";

interface MessageType {
  decode(bytes: Uint8Array): unknown;
  encode(message: unknown): { finish(): Uint8Array };
}

const GENERATED = new URL("../../../store/proto/gen/", import.meta.url);
const modules = await Promise.all(readdirSync(GENERATED).map((name) => import(`${GENERATED}${name}`)));
const types = modules
  .flatMap((exported) => Object.values<Partial<MessageType>>(exported))
  .filter((type): type is MessageType => type.decode !== undefined);

test("each generated decoder returns a message that round-trips, or throws PROTO_MALFORMED", (report) => {
  assert.ok(types.length > 100, `${types.length} types`);
  return fuzz({ count: 5_000, expected: ["read", "refused"], report }, async (random, seed) => {
    const type = pick(random, types);
    const bytes = seed % 3 === 0 ? randomMessage(random) : mutated(randomMessage(random), random);
    let message: unknown;
    const outcome = await readOrRefused(/^PROTO_MALFORMED$/, () => {
      message = type.decode(bytes);
    });
    if (outcome === "refused") return outcome;
    const written = Buffer.from(type.encode(message).finish());
    assert.ok(written.equals(type.encode(type.decode(written)).finish()));
    return outcome;
  });
});

test("ProtoFields reads a message of any schema, or throws PROTO_MALFORMED", (report) =>
  fuzz({ count: 1_000, expected: ["read", "refused"], report }, (random) =>
    readOrRefused(/^PROTO_MALFORMED$/, () => new ProtoFields(mutated(randomMessage(random), random))),
  ));
