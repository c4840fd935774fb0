// Some programs write to dated files, and keep a symlink to the current one: `pay.log -> pay-20270104.log`.

import { dirname, join } from "node:path";
import { changingPartOf, FOLDER_DATE } from "../../../../base/patterns/rotated-names.ts";
import { KnownLinks } from "./known-links.ts";

/** The files that entries reach through a symlink to the file itself. It does no I/O. */
export class FileLinks extends KnownLinks {
  #byTemplate: ReadonlyMap<string, readonly string[]> = new Map();
  #indexVersion = 0;

  /** The links whose target differs from this path at most in a date or number, so that they may be switched to it. */
  switchableTo(path: string): readonly string[] {
    if (this.#indexVersion !== this.version) {
      this.#indexVersion = this.version;
      this.#byTemplate = Map.groupBy(this.all.keys(), (link) => templateOf(this.groupOf(link)[0] ?? link));
    }
    return (this.#byTemplate.size === 0 ? undefined : this.#byTemplate.get(templateOf(path))) ?? [];
  }
}

function templateOf(path: string): string {
  return join(dirname(path).replace(FOLDER_DATE, "*"), changingPartOf(path).template);
}
