import { checkedField, type Field, type HeaderBlock, headerBlockOf } from "./request-head.ts";

/** Headers worth interning: a whole fleet sends the same few values, and none is secret. */
const SHARED_NAMES = new Set([
  ":method",
  ":scheme",
  ":path",
  ":authority",
  "content-type",
  "te",
  "user-agent",
  "accept-encoding",
  "grpc-accept-encoding",
  "hasleader",
  "client-api-version",
]);
const VALUE_BYTES_MAX = 128;
/** Entries per intern table. A full table is cleared. */
const SHARED_MAX = 256;

const fields = new Map<string, Field>();
const blocks = new Map<string, HeaderBlock>();
const numbers = new WeakMap<Field, number>();
let nextNumber = 0;

/** Like `checkedField()`, but interns common headers across connections. */
export function sharedField(name: string, value: string): Field {
  if (value.length > VALUE_BYTES_MAX || !SHARED_NAMES.has(name)) return checkedField(name, value);
  return intern(fields, `${name} ${value}`, () => {
    const field = checkedField(name, value);
    numbers.set(field, nextNumber++);
    return field;
  });
}

/** Like `headerBlockOf()`, but interns the block if all its fields are interned. */
export function sharedBlock(list: readonly Field[]): HeaderBlock {
  if (list.length > SHARED_NAMES.size || !list.every((field) => numbers.has(field)))
    return headerBlockOf(list);
  return intern(blocks, list.map((field) => numbers.get(field)).join(), () => headerBlockOf(list));
}

function intern<T>(table: Map<string, T>, key: string, make: () => T): T {
  const known = table.get(key);
  if (known !== undefined) return known;
  if (table.size === SHARED_MAX) table.clear();
  const made = make();
  table.set(key, made);
  return made;
}
