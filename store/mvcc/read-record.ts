import { invariant } from "../../base/invariant.ts";
import type { Backend } from "../backend/port.ts";
import { type Revision, revisionKeyText } from "./revision.ts";

/** The marshalled KeyValue of a put that the index knows, shared with the backend, never written to. */
export function readRecord(backend: Backend, { main, sub }: Revision): Uint8Array {
  const record = backend.get("key", revisionKeyText(main, sub));
  if (record === undefined) invariant(false, `the backend has a record for revision ${main}.${sub}`);
  return record;
}
