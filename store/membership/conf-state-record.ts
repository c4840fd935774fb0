import type { Backend } from "../backend/backend.ts";
import { ConfState as ConfStateMessage } from "../proto/gen/configuration.ts";
import type { ConfState } from "../raft/types.ts";

const KEY = Buffer.from("confState");

/** The configuration before the bootstrap entries or a snapshot are applied. */
const NO_CONF_STATE: ConfState = {
  voters: [],
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

/** Reads the configuration as of the applied index (configuration.proto ConfState). */
export function readConfState(backend: Pick<Backend, "get">): ConfState {
  const record = backend.get("meta", KEY);
  return record === undefined ? NO_CONF_STATE : ConfStateMessage.decode(record);
}

export function writeConfState(backend: Pick<Backend, "put">, confState: ConfState): void {
  const message = {
    voters: [...confState.voters],
    learners: [...confState.learners],
    votersOutgoing: [...confState.votersOutgoing],
    learnersNext: [...confState.learnersNext],
    autoLeave: confState.autoLeave,
  };
  backend.put("meta", KEY, ConfStateMessage.encode(message).finish());
}
