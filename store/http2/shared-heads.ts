import { checkedField, type Field, type HeaderBlock, headerBlockOf } from "./request-head.ts";

/** A whole fleet sends these with the same few values. None of them is a secret. */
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
/** Of fields, and of blocks. A full table starts over. */
const SHARED_MAX = 256;

const fields = new Map<string, Field>();
const blocks = new Map<string, HeaderBlock>();
const numbers = new WeakMap<Field, number>();
let nextNumber = 0;

/** Like `checkedField()`. All connections share the result if the header is a common one. */
export function sharedField(name: string, value: string): Field {
  if (value.length > VALUE_BYTES_MAX || !SHARED_NAMES.has(name)) return checkedField(name, value);
  return kept(fields, `${name} ${value}`, () => {
    const field = checkedField(name, value);
    numbers.set(field, nextNumber++);
    return field;
  });
}

/** Like `headerBlockOf()`. All connections share the result if they share its fields. */
export function sharedBlock(list: readonly Field[]): HeaderBlock {
  if (list.length > SHARED_NAMES.size || !list.every((field) => numbers.has(field)))
    return headerBlockOf(list);
  return kept(blocks, list.map((field) => numbers.get(field)).join(), () => headerBlockOf(list));
}

function kept<T>(table: Map<string, T>, key: string, make: () => T): T {
  const known = table.get(key);
  if (known !== undefined) return known;
  if (table.size === SHARED_MAX) table.clear();
  const made = make();
  table.set(key, made);
  return made;
}
