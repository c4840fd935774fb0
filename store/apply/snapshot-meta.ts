import type { Backend } from "../backend/backend.ts";
import { readConfState } from "../membership/conf-state-record.ts";
import type { SnapshotMeta } from "../raft/types.ts";
import { AppliedIndex } from "./applied-index.ts";

/** Reads the applied entry and the configuration from a backend or a snapshot of one. */
export function readSnapshotMeta(content: Pick<Backend, "get">): SnapshotMeta {
  const { index, term } = AppliedIndex.read(content);
  return { index, term, confState: readConfState(content) };
}
