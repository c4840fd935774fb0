import type { KeyValue } from "../../../../store/proto/gen/kv.ts";
import { Violation } from "../../../support/simulation/violation.ts";
import type { SimProcess } from "../runtime/sim-process.ts";
import type { KvHistory, Span } from "./history.ts";

/** Checks that a Range response matches the history at the response's revision. */
export function assertRange(
  history: KvHistory,
  span: Span,
  response: { readonly revision: number; readonly kvs: readonly KeyValue[]; readonly what: string },
): void {
  history.whenApplied(response.revision, () => compareRange(history, span, response));
}

function compareRange(
  history: KvHistory,
  span: Span,
  { revision, kvs, what }: Parameters<typeof assertRange>[2],
): void {
  const expected = history.range(span, revision);
  const isSame =
    expected.length === kvs.length &&
    kvs.every((kv, i) => {
      const state = expected[i];
      return (
        state?.key === kv.key.toString("latin1") &&
        state.value === kv.value.toString("latin1") &&
        state.revision === kv.modRevision &&
        state.createRevision === kv.createRevision &&
        state.version === kv.version &&
        state.lease === kv.lease
      );
    });
  if (isSame) return;
  const found = kvs.map(({ key, modRevision }) => `${key}@${modRevision}`).join(" ");
  const wanted = expected.map((state) => `${state.key}@${state.revision}`).join(" ");
  throw new Violation("linearizable", `${what} at revision ${revision} saw [${found}], expected [${wanted}]`);
}

/** Checks that a compare-and-swap was evaluated against the state immediately before it. */
export function assertTxn(
  history: KvHistory,
  response: {
    readonly key: string;
    readonly expected: number;
    readonly succeeded: boolean;
    readonly revision: number;
    readonly what: string;
  },
): void {
  const { key, expected, succeeded, revision, what } = response;
  const before = history.at(key, succeeded ? revision - 1 : revision)?.revision ?? 0;
  if ((before === expected) === succeeded) return;
  throw new Violation(
    "linearizable",
    `${what} ${succeeded ? "succeeded" : "did not succeed"} at ${revision}, where ${key} was of revision ${before}`,
  );
}

/** Checks that a DeleteRange removed every key in its range in one revision, and reported the right count. */
export function assertCleared(
  history: KvHistory,
  span: Span,
  response: { readonly revision: number; readonly deleted: number; readonly what: string },
): void {
  const { revision, deleted, what } = response;
  const before = history.range(span, deleted > 0 ? revision - 1 : revision).length;
  const gone = deleted > 0 ? history.deletedIn(span, revision) : 0;
  if (before === deleted && gone === deleted) return;
  throw new Violation(
    "linearizable",
    `${what} deleted ${deleted} at ${revision}, where ${before} were there and ${gone} went`,
  );
}

const lastSeen = new WeakMap<SimProcess, WeakMap<object, number>>();

/** Checks that one client's serializable reads from one member process never go back in revision. */
export function assertSerializable(client: object, process: SimProcess, revision: number): void {
  const ofProcess = lastSeen.get(process) ?? new WeakMap<object, number>();
  lastSeen.set(process, ofProcess);
  const before = ofProcess.get(client) ?? 0;
  if (revision < before) {
    throw new Violation("monotone", `${process.name} went back from revision ${before} to ${revision}`);
  }
  ofProcess.set(client, revision);
}
