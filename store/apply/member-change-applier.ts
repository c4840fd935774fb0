import type { Backend } from "../backend/backend.ts";
import { readConfState, writeConfState } from "../membership/conf-state-record.ts";
import { fromConfChange, toMessage } from "../membership/member-codec.ts";
import type { MemberTable } from "../membership/member-table.ts";
import { type Member, type MemberChange, unstartedMember } from "../membership/types.ts";
import { EMPTY_BYTES } from "../proto/binary-reader.ts";
import type { StoreError } from "../proto/errors.ts";
import { MemberAddResponse, MemberRemoveResponse } from "../proto/gen/rpc.ts";
import type { ConfChange } from "../raft/conf-change.ts";
import type { ConfState } from "../raft/types.ts";
import type { Configure } from "./types.ts";

/** `error` is undefined if the change took effect. `requestId` is 0n if no request waits for it. */
export interface AppliedChange {
  readonly requestId: bigint;
  readonly response: Uint8Array;
  readonly error: StoreError | undefined;
}

/** Validates and applies configuration changes, and persists the result (etcd applyConfChange). */
export class MemberChangeApplier {
  readonly #backend: Backend;
  readonly #table: MemberTable;
  #confState: ConfState;

  constructor(backend: Backend, table: MemberTable) {
    this.#backend = backend;
    this.#table = table;
    this.#confState = readConfState(backend);
  }

  get confState(): ConfState {
    return this.#confState;
  }

  /** A change without member details affects only the Raft configuration, and isn't validated here. */
  apply(confChange: ConfChange, configure: Configure): AppliedChange {
    const carried = fromConfChange(confChange);
    if (carried === undefined) {
      this.#saveConfState(configure(confChange));
      return { requestId: 0n, response: EMPTY_BYTES, error: undefined };
    }
    const { change, requestId } = carried;
    const error = this.#table.validate(change);
    if (error !== undefined) return { requestId, response: EMPTY_BYTES, error };
    this.#saveConfState(configure(confChange));
    this.#table.apply(change);
    return { requestId, response: this.#response(change), error: undefined };
  }

  /** Creates the membership records of a legacy single-member backend. */
  adopt(member: Member): void {
    this.#table.apply({ kind: "add", member, learnersMax: 0 });
    this.#saveConfState({ ...this.#confState, voters: [member.id] });
  }

  #saveConfState(confState: ConfState): void {
    this.#confState = confState;
    writeConfState(this.#backend, confState);
  }

  /** Encodes the resulting member list and, for an addition, the new member as proposed. */
  #response(change: MemberChange): Buffer {
    const members = this.#table.members.map(toMessage);
    if (change.kind !== "add") return MemberRemoveResponse.encode({ header: undefined, members }).finish();
    const { id, peerUrls, isLearner } = change.member;
    const member = toMessage(unstartedMember(id, peerUrls, isLearner));
    return MemberAddResponse.encode({ header: undefined, member, members }).finish();
  }
}
