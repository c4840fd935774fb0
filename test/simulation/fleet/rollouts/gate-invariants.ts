import { checkInvariant } from "../../../support/simulation/violation.ts";
import type { Commit } from "../store/history.ts";
import { keyOf } from "../store/key-versions.ts";
import type { Host } from "./host.ts";
import { keysAt, settingsIn } from "./moments.ts";
import { isReached, type Keys, listOf, PREFIX, REFUSED, SWITCH_KEY, type Switch } from "./oracle.ts";
import type { Intent, World } from "./world.ts";

/** How long a host's outage can remain visible in the store: its lease, a backoff and a status write. */
const AFTERMATH_MS = 50_000;
/** The maximum age of the fleet state behind a terminal's write: a few calls, or a freeze shorter than its lock. */
const READ_AGE_MS_MAX = 15_000;

/** Checks the decisions to advance or roll back. Unlike the gates, it knows what the hosts really run. */
export class GateInvariants {
  /** A bad change was applied because no host exposed it, so later rollouts can start with unhealthy hosts. */
  isHarmed = false;
  readonly #world: World;
  readonly #goneAtMs = new Map<string, number>();
  /** The gates compare a host with its own baseline, so damage from an earlier rollout can mask this one's. */
  #harmedEarlier: ReadonlySet<Host> = new Set();
  #stepAtMs = 0;
  /** When a setting was last written directly, bypassing the active rollout. */
  #directWriteAtMs = Number.NEGATIVE_INFINITY;
  #badStepAtMs = Number.NEGATIVE_INFINITY;

  constructor(world: World) {
    this.#world = world;
  }

  note(commit: Commit): void {
    const { atMs } = this.#world.now;
    for (const { type, kv } of commit.events) if (type === "delete") this.#goneAtMs.set(keyOf(kv), atMs);
    const isPlain = (key: string) => key !== SWITCH_KEY && !key.endsWith(".next");
    if (settingsIn(commit).some(isPlain)) this.#directWriteAtMs = atMs;
  }

  /** `to` is undefined after the last step. */
  stepped(intent: Intent, { from, to }: Record<"from" | "to", Switch | undefined>): void {
    const { hosts, store, now } = this.#world;
    if (from !== undefined && intent.fault !== undefined) this.#checkUnseen(intent, from);
    if (from === undefined) this.#harmedEarlier = new Set(hosts.filter(({ wasHarmed }) => wasHarmed));
    if (to === undefined) return;
    const isAlive = (key: string) =>
      store.get(key) !== undefined || (this.#goneAtMs.get(key) ?? Number.NaN) > now.atMs - READ_AGE_MS_MAX;
    const isTried = hosts.some((host) => isReached(host, to) && isAlive(`${PREFIX}/${host.ip}/status`));
    const isStale = this.#world.storeOutageEndMs > now.atMs - READ_AGE_MS_MAX;
    checkInvariant("a step reaches a living host", isTried || isStale, () => `${to.percent}%`);
    this.#stepAtMs = now.atMs;
    this.#world.count("step");
  }

  /** Checks a rollback that was triggered by a gate or by a conflicting write. */
  rolledBack({ fault }: Intent): void {
    const { hosts, now } = this.#world;
    const isExplained =
      fault !== undefined ||
      this.isHarmed ||
      // A host that keeps a list which the store has lost never matches the keys exactly.
      this.#world.hasLostStore ||
      Math.max(this.#directWriteAtMs, this.#badStepAtMs) > this.#stepAtMs - AFTERMATH_MS ||
      hosts.some((host) => this.#isDisturbed(host) || listOf(host, keysAt(now)) === REFUSED);
    this.#world.count(fault === undefined ? "good change stopped" : `gate stopped a change that is ${fault}`);
    if (fault !== undefined) this.#badStepAtMs = now.atMs;
    checkInvariant(
      "a good change is not rolled back without a reason",
      isExplained,
      () => `at revision ${now.revision}`,
    );
  }

  /** The gates tolerate problems on 1% of the hosts, and treat crashes as an outage if other hosts crash too. */
  #checkUnseen({ fault }: Intent, step: Switch): void {
    const { hosts, now } = this.#world;
    if (this.isHarmed || this.#directWriteAtMs > this.#stepAtMs) return;
    if (fault === "deadly" && hosts.some((host) => this.#isDisturbed(host))) return;
    const after = keysAt({ ...now, revision: now.revision - 1 });
    const before: Keys = (key) => (key === SWITCH_KEY ? undefined : after(key));
    const isBad = (line: string) => (fault === "refused" ? line === REFUSED : line.includes(`>${fault}`));
    const reached = hosts.filter((host) => isReached(host, step));
    const showing = reached
      .filter((host) => !this.#harmedEarlier.has(host))
      .filter(
        (host) => !this.#isDisturbed(host) && isBad(listOf(host, after)) && listOf(host, before) !== REFUSED,
      );
    checkInvariant(
      "a bad change never passes the first step that shows it",
      showing.length <= reached.length / 100,
      () => `${showing.map(({ ip }) => ip).slice(0, 5)} at ${step.percent}% is ${fault}`,
    );
  }

  /** Whether the host or the store had an outage during this step or shortly before it. */
  #isDisturbed(host: Host): boolean {
    return Math.max(host.outageEndMs, this.#world.storeOutageEndMs) > this.#stepAtMs - AFTERMATH_MS;
  }
}
