import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type DescField,
  type DescMessage,
  fromJson,
  type JsonObject,
  type JsonValue,
  ScalarType,
  toBinary,
  toJson,
} from "@bufbuild/protobuf";
import * as fc from "fast-check";
import { runAtOnce } from "../../../../../../base/async/steps.ts";
import { RangeResponse } from "../../../../../../store/proto/gen/rpc.ts";
import { ROUTES } from "../../../../../../store/server/transport/json/routes.ts";
import { writeResponse } from "../../../../../../store/server/transport/json/write-response.ts";

const DEPTH_MAX = 4;
const SCALARS: Readonly<Record<number, fc.Arbitrary<JsonValue>>> = {
  [ScalarType.INT64]: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).map(String),
  [ScalarType.UINT64]: fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }).map(String),
  [ScalarType.UINT32]: fc.nat(2 ** 32 - 1),
  [ScalarType.BOOL]: fc.boolean(),
  [ScalarType.STRING]: fc.string({ unit: "binary" }),
  [ScalarType.BYTES]: fc.base64String(),
};

/** Generates a message with every field set, and one member of each oneof. */
function anyMessage(type: DescMessage, depth = 0): fc.Arbitrary<JsonObject> {
  if (depth === DEPTH_MAX) return fc.constant({});
  const withField = (field: DescField) => anyValue(field, depth).map((value) => ({ [field.name]: value }));
  const members = type.members.map((member) =>
    member.kind === "oneof" ? fc.oneof(...member.fields.map(withField)) : withField(member),
  );
  return fc.tuple(...members).map((fields) => Object.assign({}, ...fields));
}

function anyValue(field: DescField, depth: number): fc.Arbitrary<JsonValue> {
  const plain = field.enum === undefined ? SCALARS[field.scalar ?? 0] : fc.nat(5);
  const one =
    field.message === undefined ? (plain ?? assert.fail(`${field}`)) : anyMessage(field.message, depth + 1);
  return field.fieldKind === "list" ? fc.array<JsonValue>(one, { minLength: 1, maxLength: 3 }) : one;
}

test("writeResponse() writes every response type as @bufbuild/protobuf does", async () => {
  for (const { output } of ROUTES.values()) {
    const check = (json: JsonObject) => {
      const message = fromJson(output, json);
      const text = runAtOnce(writeResponse(output, toBinary(output, message)));
      assert.deepEqual(JSON.parse(text), toJson(output, message, { useProtoFieldName: true }));
    };
    await fc.assert(fc.property(anyMessage(output), check), { numRuns: 15 });
  }
});

test("writeResponse() omits an explicitly encoded zero, and yields after each key", () => {
  const type = ROUTES.get("/v3/kv/range")?.output ?? assert.fail();
  assert.equal(runAtOnce(writeResponse(type, Buffer.from([3 << 3, 0, 4 << 3, 0]))), "{}");
  const threeKeys = RangeResponse.encode(RangeResponse.fromPartial({ kvs: [{}, {}, {}] })).finish();
  assert.equal([...writeResponse(type, threeKeys)].length, 3);
});
