import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { describe, it } from "node:test";
import { nodeDisk } from "../../../../../base/fs/node-disk.ts";
import { LineBatch, lineTopic } from "../../../../../logagent/outputs/batching/line-batch.ts";
import { FileDestination } from "../../../../../logagent/outputs/file.ts";
import { StreamDestination } from "../../../../../logagent/outputs/stdout.ts";
import { RecordedFile } from "../recorded-file.ts";

const destinations = {
  file: () => new FileDestination({ folder: "/never-opened", disk: nodeDisk }),
  stdout: () => new StreamDestination(new PassThrough()),
};

for (const [name, newDestination] of Object.entries(destinations)) {
  describe(`LineBatch of the ${name} output`, () => {
    const batchOf = (destination: FileDestination | StreamDestination, lines: string[]) => {
      const batch = destination.newBatch(lineTopic("t", 1024 * 1024));
      assert.ok(batch instanceof LineBatch);
      batch.append(new RecordedFile("f").next("t", lines), { first: 0, lineOverheadBytes: 1 });
      return batch;
    };

    it("reuses the memory of a released batch, and its lines and copies stay valid", async () => {
      const destination = newDestination();
      const first = batchOf(destination, ["one", "two", "three"]);
      const [memory, lines, copy] = [first.bytes.buffer, await first.lines(), await first.select([0, 2])];
      first.release();
      first.release();
      const [second, third] = [batchOf(destination, ["x".repeat(20)]), batchOf(destination, ["y"])];
      assert.equal(second.bytes.buffer, memory);
      assert.deepEqual([second.bytes, third.bytes].map(String), [`${"x".repeat(20)}\n`, "y\n"]);
      assert.deepEqual(lines.map(String), ["one", "two", "three"]);
      assert.deepEqual((await copy.lines()).map(String), ["one", "three"]);
    });

    it("never lends its memory to another sink, because a closing sink may still be writing it", () => {
      const first = batchOf(newDestination(), ["a".repeat(900_000)]);
      const written = first.bytes;
      first.release();
      batchOf(newDestination(), ["b".repeat(900_000)]);
      assert.equal(String(written), `${"a".repeat(900_000)}\n`);
    });
  });
}
