import assert from "node:assert/strict";
import { lstatSync, renameSync, symlinkSync, unlinkSync } from "node:fs";

/** Makes a file or folder fail with ELOOP, because root ignores permissions. The disposal asserts that nothing has replaced it. */
export function unreadable(path: string): Disposable {
  renameSync(path, `${path}.hidden`);
  symlinkSync(path, path);
  return {
    [Symbol.dispose]() {
      assert.ok(lstatSync(path).isSymbolicLink(), `${path} was replaced`);
      unlinkSync(path);
      renameSync(`${path}.hidden`, path);
    },
  };
}
