import { asBuffer } from "../../base/as-buffer.ts";
import type { Backend } from "../backend/backend.ts";
import { StoreError, type StoreErrorCode } from "../proto/errors.ts";
import { Member as MemberMessage } from "../proto/gen/rpc.ts";
import { fromMessage, toMessage } from "./member-codec.ts";
import { type Member, type MemberAttributes, type MemberChange, sortById } from "./types.ts";

/**
 * The membership as of the applied index, stored in the buckets "members" and "members_removed" (etcd
 * membership/cluster.go). Keys are ids as big-endian uint64s. A removed id is never reused.
 */
export class MemberTable {
  readonly #backend: Backend;
  readonly #byId: Map<bigint, Member>;
  readonly #removed: Set<bigint>;
  #members: readonly Member[];

  constructor(backend: Backend) {
    this.#backend = backend;
    const from = new Uint8Array(0);
    const records = Array.from(backend.range("members", from, undefined, 0), ({ value }) =>
      fromMessage(MemberMessage.decode(value)),
    );
    this.#byId = new Map(records.map((member) => [member.id, member]));
    this.#removed = new Set(
      Array.from(backend.range("members_removed", from, undefined, 0), ({ key }) =>
        asBuffer(key).readBigUInt64BE(),
      ),
    );
    this.#members = sortById(records);
  }

  /** Sorted by id. */
  get members(): readonly Member[] {
    return this.#members;
  }

  get removed(): ReadonlySet<bigint> {
    return this.#removed;
  }

  get(id: bigint): Member | undefined {
    return this.#byId.get(id);
  }

  /**
   * Returns the error that rejects a change, if any, identically on every member (etcd ValidateConfigurationChange).
   * Also rejects removing the last voter, which would be unrecoverable.
   */
  validate(change: MemberChange): StoreError | undefined {
    const code = this.#validateChange(change);
    return code === undefined ? undefined : new StoreError(code);
  }

  /** Applies a change that has passed {@link validate}. */
  apply(change: MemberChange): void {
    switch (change.kind) {
      case "add":
        this.#set(change.member);
        break;
      case "promote":
        this.#change(change.id, { isLearner: false });
        break;
      case "remove":
        this.#byId.delete(change.id);
        this.#removed.add(change.id);
        this.#backend.delete("members", keyOf(change.id));
        this.#backend.put("members_removed", keyOf(change.id), Buffer.from("removed"));
        break;
      case "update":
        this.#change(change.id, { peerUrls: change.peerUrls });
        break;
      default:
        change satisfies never;
    }
    this.#members = sortById(this.#byId.values());
  }

  /** Records the attributes that a member publishes at startup. Ignores an unknown id. */
  setAttributes(id: bigint, { name, clientUrls }: MemberAttributes): void {
    this.#change(id, { name, clientUrls });
    this.#members = sortById(this.#byId.values());
  }

  #validateChange(change: MemberChange): StoreErrorCode | undefined {
    const id = change.kind === "add" ? change.member.id : change.id;
    if (this.#removed.has(id)) return "MemberNotFound";
    const member = this.#byId.get(id);
    if (change.kind === "add") return member === undefined ? this.#validateAdd(change) : "MemberExist";
    if (member === undefined) return "MemberNotFound";
    switch (change.kind) {
      case "promote":
        return member.isLearner ? undefined : "MemberNotLearner";
      case "remove":
        return this.#isLastVoter(member) ? "MemberNotEnoughStarted" : undefined;
      case "update":
        return this.#isUrlInUse(change.peerUrls, id) ? "PeerURLExist" : undefined;
      default:
        return change satisfies never;
    }
  }

  #validateAdd({ member, learnersMax }: Extract<MemberChange, { kind: "add" }>): StoreErrorCode | undefined {
    if (this.#isUrlInUse(member.peerUrls, member.id)) return "PeerURLExist";
    const learners = this.#members.filter(({ isLearner }) => isLearner).length;
    return member.isLearner && learners + 1 > learnersMax ? "TooManyLearners" : undefined;
  }

  #isUrlInUse(urls: readonly string[], exceptId: bigint): boolean {
    return this.#members.some(
      ({ id, peerUrls }) => id !== exceptId && peerUrls.some((url) => urls.includes(url)),
    );
  }

  #isLastVoter(member: Member): boolean {
    return !member.isLearner && this.#members.every(({ id, isLearner }) => isLearner || id === member.id);
  }

  #change(id: bigint, changed: Partial<Member>): void {
    const member = this.#byId.get(id);
    if (member !== undefined) this.#set({ ...member, ...changed });
  }

  #set(member: Member): void {
    this.#byId.set(member.id, member);
    this.#backend.put("members", keyOf(member.id), MemberMessage.encode(toMessage(member)).finish());
  }
}

function keyOf(id: bigint): Buffer {
  const key = Buffer.allocUnsafe(8);
  key.writeBigUInt64BE(id);
  return key;
}
