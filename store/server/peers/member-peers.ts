import { invariant } from "../../../base/invariant.ts";
import type { StateMachine } from "../../apply/types.ts";
import type { Member } from "../../membership/types.ts";
import type { PeerHandler, PeerTransport } from "../../peer/transport.ts";
import type { WalIdentity } from "../../wal/wal.ts";

/** The identity and callbacks that a peer transport needs. */
export interface PeerWiring {
  readonly identity: WalIdentity;
  readonly handler: PeerHandler;
  readonly peerUrls: () => readonly string[];
  /** Whether a member is known to have been removed from the cluster. */
  readonly isRemoved: (id: bigint) => boolean;
  /** Called when a peer reports that this member was removed. */
  readonly onRemoved: () => void;
}

export interface MemberPeersOptions<Transport> {
  readonly state: Pick<StateMachine, "members" | "removedMembers">;
  /** The members from bootstrap. A new member knows no others until it has applied the log. */
  readonly planned: readonly Member[];
  readonly makeTransport: (wiring: PeerWiring) => Transport;
  /** Called when this member was removed from the cluster and must stop. May be called more than once. */
  readonly onRemoved: () => void;
}

/** Owns the peer transport, and keeps its peer list in sync with the membership. */
export class MemberPeers<Transport extends PeerTransport> {
  readonly #options: MemberPeersOptions<Transport>;
  #transport: Transport | undefined;
  #ownId = 0n;

  constructor(options: MemberPeersOptions<Transport>) {
    this.#options = options;
  }

  /** Call once, before any other method. */
  connect(handler: PeerHandler, identity: WalIdentity): Transport {
    const { state, onRemoved, makeTransport } = this.#options;
    const { memberId: id } = identity;
    this.#ownId = id;
    this.#transport = makeTransport({
      identity,
      handler,
      peerUrls: () => this.#known().get(id)?.peerUrls ?? [],
      isRemoved: (member) => state.removedMembers.has(member),
      onRemoved,
    });
    this.changed();
    return this.#transport;
  }

  get transport(): Transport {
    invariant(this.#transport !== undefined, "the member is connected");
    return this.#transport;
  }

  /** Call after the membership may have changed. */
  changed(): void {
    const { state, onRemoved } = this.#options;
    this.#transport?.setPeers(this.#known());
    if (state.removedMembers.has(this.#ownId)) onRemoved();
  }

  /** Current and bootstrap members, minus the removed ones. */
  #known(): ReadonlyMap<bigint, Member> {
    const { state, planned } = this.#options;
    const known = new Map([...planned, ...state.members].map((member) => [member.id, member]));
    for (const id of state.removedMembers) known.delete(id);
    return known;
  }
}
