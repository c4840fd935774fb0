import { invariant } from "../../../../base/invariant.ts";
import type { ElectionTimeouts } from "./election-timeouts.ts";
import type { Envelope, Member } from "./member.ts";
import { Output } from "./output.ts";

/** The cluster that a script drives: members with IDs from 1, and the messages in flight. */
export class Environment {
  readonly members: Member[] = [];
  readonly output = new Output();
  readonly timeouts: ElectionTimeouts;
  #envelopes: readonly Envelope[] = [];

  constructor(timeouts: ElectionTimeouts) {
    this.timeouts = timeouts;
  }

  member(id: bigint): Member {
    const member = this.members[Number(id) - 1];
    invariant(member !== undefined, `member ${id} is one of ${this.members.length}`);
    return member;
  }

  send(envelopes: readonly Envelope[]): void {
    this.#envelopes = [...this.#envelopes, ...envelopes];
  }

  /** The messages in flight to a member. */
  pending(to: bigint): readonly Envelope[] {
    return this.#envelopes.filter((envelope) => envelope.shown.to === to);
  }

  /** Removes the matching messages from the network, and returns them in send order. */
  take(which: (envelope: Envelope) => boolean): readonly Envelope[] {
    const taken = this.#envelopes.filter(which);
    this.#envelopes = this.#envelopes.filter((envelope) => !which(envelope));
    return taken;
  }
}
