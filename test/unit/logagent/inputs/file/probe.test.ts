import assert from "node:assert/strict";
import { appendFileSync, closeSync, fstatSync, openSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, suite, test } from "node:test";
import { seededRandom } from "../../../../../base/random.ts";
import { bytesAt, GLANCE_BYTES, Glance } from "../../../../../logagent/inputs/file/disk/probe.ts";
import { watchFs } from "../../../../simulation/file-input/watched-fs.ts";
import { temporaryFolder } from "../../../../support/process.ts";

const SIZES = [0, 1, 150, GLANCE_BYTES - 1, GLANCE_BYTES, GLANCE_BYTES + 1, 3 * GLANCE_BYTES];

function openFile(size: number) {
  const path = join(temporaryFolder("glance"), "a.log");
  const content = Buffer.from(Array.from({ length: size }, (_, at) => (at * 31 + size) % 251));
  writeFileSync(path, content);
  const fd = openSync(path, "r");
  return { path, fd, content, [Symbol.dispose]: () => closeSync(fd) };
}

suite("Glance", () => {
  afterEach(() => watchFs(undefined));

  test("gives the bytes that a read gives, also when glances at several files take turns", () => {
    using stack = new DisposableStack();
    const files = SIZES.map((size) => stack.use(openFile(size)));
    const glances = files.map(({ fd, content }) => ({ glance: new Glance(fd), content }));
    const random = seededRandom(1);
    const below = (limit: number) => Math.floor(random.next() * limit);
    for (let round = 0; round < 5_000; round += 1) {
      const { glance, content } = glances[below(glances.length)] ?? assert.fail();
      const [position, length] = [below(content.length + 3), below(2 * GLANCE_BYTES)];
      assert.deepEqual(bytesAt(glance, position, length), content.subarray(position, position + length));
    }
  });

  test("reads each end of a file once", () => {
    using file = openFile(3 * GLANCE_BYTES);
    const glance = new Glance(file.fd);
    const positions: number[] = [];
    watchFs({ read: (_, position) => positions.push(position) });
    for (const length of [1, 256, GLANCE_BYTES]) {
      bytesAt(glance, 0, length);
      bytesAt(glance, glance.size - length, length);
    }
    assert.deepEqual(positions, [0, 2 * GLANCE_BYTES]);
  });

  test("reads from the file when that has another size by now", () => {
    using grown = openFile(10);
    using cut = openFile(10);
    const [atGrown, atCut] = [new Glance(grown.fd), new Glance(cut.fd)];
    appendFileSync(grown.path, "more");
    truncateSync(cut.path, 4);
    assert.equal(bytesAt(atGrown, 0, 100).length, 14);
    assert.equal(bytesAt(atCut, 0, 100).length, 4);
  });

  test("fails only for a range that can't be read", () => {
    using file = openFile(GLANCE_BYTES);
    const glance = new Glance(file.fd);
    watchFs({
      readable: (_, position, bytes) => {
        if (position + bytes > 100) throw Object.assign(new Error("i/o error"), { code: "EIO" });
        return bytes;
      },
    });
    assert.deepEqual(bytesAt(glance, 0, 100), file.content.subarray(0, 100));
    assert.throws(() => bytesAt(glance, 0, 101), { code: "EIO" });
  });

  test("has the times that a later look gets", () => {
    using file = openFile(1);
    const [glance, stats] = [new Glance(file.fd), fstatSync(file.fd)];
    assert.deepEqual([glance.mtimeMs, glance.ctimeMs], [stats.mtimeMs, stats.ctimeMs]);
  });
});
