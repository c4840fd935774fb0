import { CodedError } from "../../base/errors.ts";
import { EMPTY_BYTES } from "../proto/binary-reader.ts";
import { type Entry, type EntryId, type HardState, NONE } from "../raft/types.ts";
import type { WalIdentity } from "../wal/wal.ts";
import { RECORD_KIND, type WalRecord } from "./etcd-wal.ts";
import type { LogPosition } from "./member-folder.ts";
import { ProtoFields } from "./proto-fields.ts";

/** Entries after the database's applied index are held in memory. etcd commits every 100 ms, so there are few. */
const TAIL_BYTES_MAX = 256 * 1024 * 1024;

/** Field numbers of etcd's InternalRaftRequest. These two are the request ID and the header. */
const HEADER_FIELDS = [1, 100];
/** Put, DeleteRange, Txn, Compaction, LeaseGrant, LeaseRevoke and Alarm. Our log encodes them identically. */
const CLIENT_REQUESTS = [4, 5, 6, 7, 8, 9, 10];
/** LeaseCheckpoint and ClusterMemberAttrSet are also encoded identically, and need no permissions. */
const MEMBER_REQUESTS = [11, 1301];
/** Reads, Authenticate and etcd's version changes. They change no state that this store keeps. */
const NO_OP_REQUESTS = [3, 1012, 1013, 1102, 1106, 1107, 1202, 1300, 1302, 9900];

/** Replays etcd's WAL records, and keeps the entries after the database's applied index. Throws CodedError EETCDLOG. */
export class EtcdLog {
  readonly #applied: EntryId;
  #identity: WalIdentity | undefined;
  #hardState: HardState = { term: 0, vote: NONE, commit: 0 };
  #tail: Entry[] = [];
  #tailBytes = 0;
  /** The log's term at the applied index, if the log covers it. */
  #termAtApplied: number | undefined;

  /** `applied` is the last entry applied to the database. */
  constructor(applied: EntryId) {
    this.#applied = applied;
  }

  replay({ kind, data }: WalRecord): void {
    const fields = new ProtoFields(data);
    if (kind === RECORD_KIND.metadata) {
      this.#identity = { memberId: fields.id(1), clusterId: fields.id(2) };
    } else if (kind === RECORD_KIND.state) {
      this.#hardState = { term: fields.number(1), vote: fields.id(2), commit: fields.number(3) };
    } else if (kind === RECORD_KIND.entry) {
      this.#replayEntry(fields);
    } else if (kind === RECORD_KIND.snapshot && fields.number(1) === this.#applied.index) {
      // A snapshot from the leader replaces a conflicting log (Raft §7).
      if (this.#termAtApplied !== undefined && this.#termAtApplied !== fields.number(2)) this.#dropFrom(0);
      this.#termAtApplied = fields.number(2);
    }
  }

  get identity(): WalIdentity {
    if (this.#identity === undefined) throw refusal("its WAL has no member ID");
    return this.#identity;
  }

  /** Entries keep their index and term, so Raft decides which of them are committed, as it would have in etcd. */
  position(database: { readonly isAuthEnabled: boolean }): LogPosition {
    const applied = this.#applied;
    const tail = this.#tail.filter(({ term }) => term >= applied.term);
    const gap = tail.findIndex(({ index }, i) => index !== applied.index + 1 + i);
    const last = applied.index + (gap === -1 ? tail.length : gap);
    const { term, vote, commit } = this.#hardState;
    if (gap !== -1 || commit > last) {
      throw refusal(
        `its database ends at entry ${applied.index}, and entry ${last + 1} is missing from its WAL`,
      );
    }
    // etcd writes the HardState after the entries, and may have crashed in between.
    const newest = Math.max(term, tail.at(-1)?.term ?? applied.term);
    if (!Number.isSafeInteger(newest) || tail.some((entry, i) => entry.term < (tail[i - 1]?.term ?? 0)))
      throw refusal(`the terms in its WAL after entry ${applied.index} are out of order or out of range`);
    return {
      applied,
      hardState: {
        term: newest,
        vote: newest === term ? vote : NONE,
        commit: Math.max(commit, applied.index),
      },
      entries: tail.map((entry) => convertEntry(entry, database)),
    };
  }

  /** An entry replaces the one at its index and all later ones (Raft §5.3). */
  #replayEntry(fields: ProtoFields): void {
    const [term, index] = [fields.number(2), fields.number(3)];
    this.#dropFrom(index);
    if (index === this.#applied.index) this.#termAtApplied = term;
    if (index <= this.#applied.index) return;
    const data = Buffer.from(fields.bytes(4));
    this.#tail.push({ kind: fields.number(1) === 0 ? "normal" : "confChange", term, index, data });
    this.#tailBytes += data.length;
    if (this.#tailBytes > TAIL_BYTES_MAX) {
      throw refusal(`its WAL has more than ${TAIL_BYTES_MAX} bytes of unapplied entries`);
    }
  }

  #dropFrom(index: number): void {
    while ((this.#tail.at(-1)?.index ?? -1) >= index) this.#tailBytes -= this.#tail.pop()?.data.length ?? 0;
  }
}

function convertEntry(entry: Entry, { isAuthEnabled }: { readonly isAuthEnabled: boolean }): Entry {
  const beyond = `entry ${entry.index} of its WAL has not been applied yet`;
  if (entry.kind === "confChange") throw refusal(`${beyond}, and is a membership change`);
  const requests = new ProtoFields(entry.data).present.filter((field) => !HEADER_FIELDS.includes(field));
  if (requests.every((field) => NO_OP_REQUESTS.includes(field))) return { ...entry, data: EMPTY_BYTES };
  if (requests.every((field) => MEMBER_REQUESTS.includes(field))) return entry;
  if (!requests.every((field) => CLIENT_REQUESTS.includes(field))) {
    throw refusal(`${beyond}, and changes users, roles or something else that only etcd can apply`);
  }
  // Permissions are checked at apply time. Deciding differently from etcd would lose the write or split the members.
  if (isAuthEnabled) throw refusal(`${beyond}, and only etcd can check its user's permissions`);
  return entry;
}

function refusal(reason: string): CodedError {
  return new CodedError("EETCDLOG", reason);
}
