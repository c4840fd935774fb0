import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { copiesOf } from "../../e2e/rotation/copies.ts";
import { LogAccount } from "../../e2e/rotation/log-account.ts";
import { MODES } from "../../e2e/rotation/modes.ts";
import { lineOf } from "../../e2e/rotation/written-log.ts";

const LOG = "audit";
const FILE = { ino: "1", birthtimeNs: "1" };
const COPY = { ino: "2", birthtimeNs: "2" };

const lines = Array.from({ length: 30 }, (_, number) => lineOf(LOG, number));
const text = lines.join("");

/** An offset inside line `number`. */
function amid(number: number): number {
  return lines.slice(0, number).join("").length + LOG.length;
}

/** Five more lines and part of a sixth were written between the copy and the truncation. */
const COPIED = amid(15);
const TRUNCATED = amid(20);

interface Shipped {
  /** The file that the first content's id refers to. */
  readonly file: typeof FILE;
  /** How far the first content was shipped. Defaults to the end of the copy. */
  readonly to?: number;
  readonly without?: number;
}

/** Checks the account of a log that was copied and truncated once, with no loss reported. */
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
      const arrival = { path: `/logs/${LOG}.log`, id, offset, text: line, incarnation: 1 };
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
  const copies = copiesOf(contents, { files, reported: [] }, present);
  const { violations, stats } = account.evaluate({
    durableAt: () => undefined,
    mode: MODES.copytruncate,
    identities,
    losses: [],
    present,
    copies,
  });
  return { violations: violations.map((one) => one.replace(/(?<=^[^:]*:).*/, "")), lost: stats.lostLines };
}

function identityOf({ ino, birthtimeNs }: typeof FILE): string {
  return `${ino}:${birthtimeNs}`;
}

suite("LogAccount after a copytruncate", () => {
  test("expects only the contents of the copy if no agent had seen the original", () => {
    assert.deepEqual(settle({ file: COPY }), { violations: [], lost: 6 });
  });

  test("expects everything if the original was read", () => {
    const { violations } = settle({ file: FILE });
    assert.deepEqual(violations, ["first:", "lost and not said:"]);
  });

  test("detects a line of the copy that did not arrive", () => {
    assert.deepEqual(settle({ file: COPY, without: 7 }).violations, ["lost and not said:"]);
  });

  test("detects a partial line before the end of the copy", () => {
    assert.deepEqual(settle({ file: COPY, to: amid(12) }).violations, ["first:", "lost and not said:"]);
  });
});
