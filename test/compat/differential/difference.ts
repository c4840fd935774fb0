import { inspect } from "node:util";
import type { Both } from "./stores.ts";

/** The two stores behaved differently. */
export class Difference extends Error {
  override readonly name = "Difference";
  /** The call and the field path, without array indexes. Shrinking preserves it. */
  readonly signature: string;

  constructor(signature: string, [etcd, ours]: Both<unknown>) {
    super(`${signature} differs.\n  etcd: ${shown(etcd)}\n  ours: ${shown(ours)}`);
    this.signature = signature;
  }
}

/** Compares deeply, and throws Difference on a mismatch. */
export function assertSame(what: string, both: Both<unknown>): void {
  const path = pathOfDifference(...both);
  if (path !== undefined) throw new Difference(what + path, both);
}

/** Returns undefined if the values are equal. */
export function pathOfDifference(a: unknown, b: unknown): string | undefined {
  if (a === b) return undefined;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return "";
  if (Buffer.isBuffer(a)) return Buffer.isBuffer(b) && a.equals(b) ? undefined : "";
  const names = Object.keys(a);
  if (names.length !== Object.keys(b).length) return ".length";
  for (const name of names) {
    const path = pathOfDifference(Reflect.get(a, name), Reflect.get(b, name));
    if (path !== undefined) return Array.isArray(a) ? path : `.${name}${path}`;
  }
  return undefined;
}

/** Omits fields with default values, as protobuf does on the wire. */
function shown(value: unknown): string {
  const plain = (one: unknown): unknown => {
    if (Buffer.isBuffer(one)) return one.toString("latin1");
    if (typeof one !== "object" || one === null) return one;
    if (Array.isArray(one)) return one.map(plain);
    const fields = Object.entries(one).filter(([, field]) => Boolean(field) && field.length !== 0);
    return Object.fromEntries(fields.map(([name, field]) => [name, plain(field)]));
  };
  return inspect(plain(value), { depth: null, breakLength: Infinity, compact: true, maxStringLength: 120 });
}
