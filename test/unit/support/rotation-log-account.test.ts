import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { copiesOf } from "../../e2e/rotation/copies.ts";
import { lineOf } from "../../e2e/rotation/line-stream.ts";
import { LogAccount } from "../../e2e/rotation/log-account.ts";
import { MODES } from "../../e2e/rotation/modes.ts";

const LOG = "audit";
const FILE = { ino: "1", birthtimeNs: "1" };
const COPY = { ino: "2", birthtimeNs: "2" };

const lines = Array.from({ length: 30 }, (_, number) => lineOf(LOG, number));
const text = lines.join("");

/** Within a line. */
function amid(number: number): number {
  return lines.slice(0, number).join("").length + LOG.length;
}

/** While it was copied five more lines were written, and the beginning of another one. */
const COPIED = amid(15);
const TRUNCATED = amid(20);

interface Shipped {
  /** What the id of the first content stands for. */
  readonly file: typeof FILE;
  /** Of it; undefined: all that is in the copy. */
  readonly to?: number;
  readonly without?: number;
}

/** What the account says of a log that was copied and truncated once, and of which nothing was said to be lost. */
function settle({ file, to = COPIED, without }: Shipped) {
  const contents = [
    { ...FILE, from: 0, to: TRUNCATED },
    { ...FILE, from: TRUNCATED, to: text.length },
  ];
  const account = new LogAccount({ name: LOG, contents });
  const ship = (id: string, from: number, end: number) => {
    let offset = 0;
    for (const line of text.slice(from, end).split("\n")) {
      const isShipped = line !== "" && !line.startsWith(`${LOG} #${without} `);
      const arrival = { path: `/logs/${LOG}.log`, id, offset, text: line, life: 1 };
      if (isShipped) account.arrived(arrival, () => undefined);
      offset += line.length + 1;
    }
  };
  ship("first", 0, to);
  ship("second", TRUNCATED, text.length);
  const identities = new Map([
    ["first", identityOf(file)],
    ["second", identityOf(FILE)],
  ]);
  const present = new Map([
    [identityOf(FILE), text.length - TRUNCATED],
    [identityOf(COPY), COPIED],
  ]);
  const files = [...identities].map(([id, identity]) => {
    const [ino = "", birthtimeNs = ""] = identity.split(":");
    return { id, ino, birthtimeNs, seen: 0 };
  });
  const copies = copiesOf(contents, { files, said: [] }, present);
  const { violations, figures } = account.settle({
    durableAt: () => undefined,
    mode: MODES.copytruncate,
    identities,
    losses: [],
    present,
    copies,
  });
  return { violations: violations.map((one) => one.replace(/(?<=^[^:]*:).*/, "")), lost: figures.lostLines };
}

function identityOf({ ino, birthtimeNs }: typeof FILE): string {
  return `${ino}:${birthtimeNs}`;
}

suite("LogAccount, of a log that was copied and truncated", () => {
  test("asks for no more than the copy has, where no agent had seen the file before", () => {
    assert.deepEqual(settle({ file: COPY }), { violations: [], lost: 6 });
  });

  test("asks for all of it where the file itself was read", () => {
    const { violations } = settle({ file: FILE });
    assert.deepEqual(violations, ["first:", "lost and not said:"]);
  });

  test("finds a line of the copy that did not arrive", () => {
    assert.deepEqual(settle({ file: COPY, without: 7 }).violations, ["lost and not said:"]);
  });

  test("finds a line that was cut before the copy ends", () => {
    assert.deepEqual(settle({ file: COPY, to: amid(12) }).violations, ["first:", "lost and not said:"]);
  });
});
