import assert from "node:assert/strict";
import { closeSync, openSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { nodeDisk } from "../../../../../base/fs/node-disk.ts";
import { BufferFolder } from "../../../../../logagent/inputs/file/registry/buffer-folder.ts";
import type { OpenFile } from "../../../../../logagent/inputs/file/registry/open-file.ts";
import type { StreamId } from "../../../../../logagent/state/checkpoints/checkpoint.ts";
import { temporaryFolder } from "../../../../support/process.ts";

const stream = { id: "renewed", streamId: "first" as StreamId };

for (const [writer, name] of [
  ["this version", "first"],
  ["0.4.0 after a downgrade", "renewed"],
] as const)
  test(`the disk buffer finds the copy that ${writer} made of a stream with a renewed ID`, () => {
    const folder = temporaryFolder("buffer");
    writeFileSync(join(folder, name), "line\n");
    const copies = new BufferFolder(folder);
    assert.equal(copies.endOf(stream), 5);
    copies.remove(stream);
    assert.deepEqual(readdirSync(folder), []);
  });

test("the disk buffer does not write through a symlink", async (t) => {
  const [folder, logs] = [temporaryFolder("buffer"), temporaryFolder("logs")];
  writeFileSync(join(logs, "a.log"), "line\n");
  writeFileSync(join(logs, "other"), "kept");
  const copies = new BufferFolder(folder);
  assert.equal(copies.all.size, 0);
  symlinkSync(join(logs, "other"), join(folder, "first"));
  const fd = openSync(join(logs, "a.log"), "r");
  t.after(() => closeSync(fd));
  const file = {
    checkpoint: stream,
    size: 5,
    fd,
    mtimeMs: 0,
    retain: () => undefined,
    release: () => undefined,
  };
  await assert.rejects(copies.append(file as unknown as OpenFile, { disk: nodeDisk, offset: 0, room: 1e6 }), {
    code: "ELOOP",
  });
  assert.equal(readFileSync(join(logs, "other"), "utf8"), "kept");
});
