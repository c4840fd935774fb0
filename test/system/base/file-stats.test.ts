import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { appendFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { before, suite, test } from "node:test";
import { pathToFileURL } from "node:url";
import { statFile } from "../../../base/fs/file-stats.ts";
import { temporaryFolder } from "../../support/process.ts";

const MODULE = pathToFileURL(path.join(import.meta.dirname, "../../../base/fs/file-stats.ts")).href;

/** Prints a file's btime according to node:fs, statFile() and statOpenFile(). */
const PROGRAM = `
  import { openSync, statSync } from "node:fs";
  import { statFile, statOpenFile } from ${JSON.stringify(MODULE)};
  const file = process.argv[1];
  const births = [statSync(file, { bigint: true }), statFile(file), statOpenFile(openSync(file))];
  console.log(births.map(({ birthtimeNs }) => String(birthtimeNs)).join(" "));
`;

suite("btime", () => {
  const folder = temporaryFolder("file-stats");
  const launcher = path.join(folder, "no-statx");
  const file = path.join(folder, "app.log");
  const btimes = () => {
    const node = [process.execPath, "--input-type=module", "-e", PROGRAM, file];
    return execFileSync(launcher, node, { encoding: "utf8" }).trim().split(" ");
  };

  before(() => {
    execFileSync("cc", ["-Wall", "-Werror", "-o", launcher, path.join(import.meta.dirname, "no-statx.c")]);
    writeFileSync(file, "1\n");
  });

  test("is 0 if the kernel refuses statx, although Node.js substitutes the ctime", () => {
    const [before] = btimes();
    appendFileSync(file, "2\n");
    const [after, byPath, ofOpenFile] = btimes();
    assert.notEqual(after, before);
    assert.deepEqual([byPath, ofOpenFile], ["0", "0"]);
  });

  test("is kept if statx works, even if it equals the ctime", () => {
    const young = path.join(folder, "young.log");
    writeFileSync(young, "");
    const { birthtimeNs, ctimeNs } = statFile(young) ?? assert.fail("it was just written");
    assert.equal(birthtimeNs, ctimeNs);
    assert.notEqual(birthtimeNs, 0n);
  });
});
