import { errorMessage } from "../../../base/errors.ts";
import { type HostLists, hostLists } from "../../../conf/fleet/host-lists.ts";
import { readLists } from "../config/entry-checks.ts";
import { type FollowedHost, HostFollower, type HostRead } from "../config/host-follower.ts";
import { lastGoodOf } from "../config/last-good.ts";
import { type ControlDeps, hostOf } from "../control-deps.ts";
import type { Candidate } from "./choose-identity.ts";

interface Followed {
  readonly follower: HostFollower;
  readonly stop: AbortController;
  readonly running: Promise<void>;
}

/** Follows the config keys of the identities that the agent could switch to. Usually there are none. */
export class Candidates {
  readonly #deps: ControlDeps;
  readonly #onChange: () => void;
  readonly #followed = new Map<string, Followed>();
  readonly #known = new Map<string, Candidate>();

  constructor(deps: ControlDeps, onChange: () => void) {
    this.#deps = deps;
    this.#onChange = onChange;
  }

  get known(): ReadonlyMap<string, Candidate> {
    return this.#known;
  }

  /** Whether the store has responded for all of them. */
  get isComplete(): boolean {
    return this.#known.size === this.#followed.size;
  }

  /** Replaces the set of followed identities. */
  async follow(ips: readonly string[]): Promise<void> {
    for (const [ip, { stop, running }] of this.#followed) {
      if (ips.includes(ip)) continue;
      stop.abort(new Error("the address is no longer a candidate for the agent ID"));
      await running;
      this.#followed.delete(ip);
      this.#known.delete(ip);
    }
    for (const ip of ips) if (!this.#followed.has(ip)) this.#followed.set(ip, this.#start(ip));
  }

  resync(): void {
    for (const { follower } of this.#followed.values()) follower.resync();
  }

  #start(ip: string): Followed {
    const { store, clock, random, log } = this.#deps;
    const host = hostOf(ip, this.#deps);
    const onRead = async ({ keys }: HostRead) => {
      const lists = hostLists(host, keys);
      if (!follower.follows(lists.groups)) return;
      this.#known.set(ip, this.#evaluate(lists, host));
      this.#onChange();
    };
    const onFailure = (error: unknown) =>
      log.debug({ key: host.keys.list, reason: errorMessage(error) }, "key not read, trying again");
    const follower = new HostFollower({ store, host, onRead, onFailure, clock, random });
    const stop = new AbortController();
    return { follower, stop, running: follower.run(stop.signal) };
  }

  /** An identity needs a key of its own. The groups in the agent's config file apply under any identity. */
  #evaluate(lists: HostLists, { ip, keys }: FollowedHost): Candidate {
    const hasOwnKey = lists.membership !== undefined || lists.lists.some(({ group }) => group === undefined);
    if (!hasOwnKey) return { kind: "none" };
    try {
      const { merged } = readLists(lists, this.#deps.config, { ip });
      return {
        kind: "valid",
        config: lastGoodOf({ key: keys.list, revision: lists.revision }, lists, merged),
      };
    } catch (error) {
      return { kind: "refused", reason: errorMessage(error) };
    }
  }
}
