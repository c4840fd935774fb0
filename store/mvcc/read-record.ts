import { invariant } from "../../base/invariant.ts";
import type { Backend } from "../backend/backend.ts";
import { type Revision, revisionKeyText } from "./revision.ts";

/** Returns the marshalled KeyValue of an indexed put. It is shared with the backend and read-only. */
export function readRecord(backend: Backend, { main, sub }: Revision): Uint8Array {
  const record = backend.get("key", revisionKeyText(main, sub));
  if (record === undefined) invariant(false, `the backend has a record for revision ${main}.${sub}`);
  return record;
}
