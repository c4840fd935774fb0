import { errorMessage } from "../../base/errors.ts";
import type { KeyValue } from "../../store/client/types.ts";
import { readCollectConfig } from "../config/entry-checks.ts";
import { KeyFollower } from "../config/key-follower.ts";
import type { Offer } from "./choose-identity.ts";
import type { MemberDeps } from "./member-deps.ts";
import { keysOf } from "./member-deps.ts";

interface Followed {
  readonly follower: KeyFollower;
  readonly stop: AbortController;
  readonly running: Promise<void>;
}

/** Follows the config keys of the identities that the agent could take in place of its own. Mostly there are none. */
export class Offers {
  readonly #deps: MemberDeps;
  readonly #onChange: () => void;
  readonly #followed = new Map<string, Followed>();
  readonly #known = new Map<string, Offer>();

  constructor(deps: MemberDeps, onChange: () => void) {
    this.#deps = deps;
    this.#onChange = onChange;
  }

  get known(): ReadonlyMap<string, Offer> {
    return this.#known;
  }

  /** Has the store answered for each of them? */
  get isComplete(): boolean {
    return this.#known.size === this.#followed.size;
  }

  /** Follows these identities from now on, and no others. */
  async follow(ips: readonly string[]): Promise<void> {
    for (const [ip, { stop, running }] of this.#followed) {
      if (ips.includes(ip)) continue;
      stop.abort(new Error("the identity is no longer a choice"));
      await running;
      this.#followed.delete(ip);
      this.#known.delete(ip);
    }
    for (const ip of ips) if (!this.#followed.has(ip)) this.#followed.set(ip, this.#start(ip));
  }

  startOver(): void {
    for (const { follower } of this.#followed.values()) follower.startOver();
  }

  #start(ip: string): Followed {
    const { store, clock, random, log } = this.#deps;
    const key = keysOf(ip, this.#deps).config;
    const read = async (signal: AbortSignal) => {
      const { header, kv } = await store.get(key, { signal });
      this.#known.set(ip, kv === undefined ? { kind: "none" } : this.#judge(kv, ip));
      this.#onChange();
      return header.revision;
    };
    const onFailure = (reason: string) => log.debug({ key, reason }, "key not read, trying again");
    const follower = new KeyFollower({ store, range: { key }, read, onFailure, clock, random });
    const stop = new AbortController();
    return { follower, stop, running: follower.run(stop.signal) };
  }

  #judge({ key, value, modRevision }: KeyValue, ip: string): Offer {
    try {
      readCollectConfig(value, this.#deps.config, { ip });
      return {
        kind: "valid",
        config: { key: key.toString("utf8"), revision: modRevision, value: value.toString("utf8") },
      };
    } catch (error) {
      return { kind: "refused", reason: errorMessage(error) };
    }
  }
}
