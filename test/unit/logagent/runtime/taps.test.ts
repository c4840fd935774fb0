import assert from "node:assert/strict";
import { test } from "node:test";
import { Taps } from "../../../../logagent/runtime/taps.ts";
import { MemorySink } from "../../../support/fakes/memory-sink.ts";

test("a tapped sink still tells its task which exactly-once session it belongs to, if any", () => {
  for (const writer of ["10.0.0.7/session", undefined])
    assert.equal(new Taps().wrap(Object.assign(new MemorySink(), { writer })).writer, writer);
});
