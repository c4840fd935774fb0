import type { AgentStatus } from "../../../../conf/diagnostics/agent-status.ts";
import { settingOfKey, switchKey } from "../../../../conf/fleet/keys.ts";
import { withOpenLosses } from "../../agents/open-losses.ts";
import type { FleetKeys } from "../../fleet-keys.ts";
import { fleetHosts, outcomeOf } from "../../hosts.ts";
import { STATUS_KEY } from "../../key-names.ts";
import type { Edit, Reach } from "../storage/schema.ts";
import { interference } from "../storage/staging.ts";
import { ChangeImpact, type Effect } from "./change-impact.ts";
import { type Trend, trendWith } from "./gates.ts";
import type { RolloutHost } from "./step-or-roll-back.ts";

export interface TrackedFleet {
  readonly hosts: readonly RolloutHost[];
  /** Set if a concurrent write has invalidated the staged change. */
  readonly interference: string | undefined;
}

interface TrackedHost {
  readonly before: AgentStatus;
  readonly isBeforeKnown: boolean;
  /** Kept because an offline host still belongs to the groups in its agent.yaml. */
  last: AgentStatus;
  waitingSinceMs?: number | undefined;
  appliedSinceMs?: number | undefined;
}

/** Tracks each host during a rollout: the baseline, timers and trend that the gates need. Does no I/O. */
export class HostTracker {
  readonly #id: string;
  readonly #edits: readonly Edit[];
  #hosts = new Map<string, TrackedHost>();
  readonly #trends = new Map<string, Trend>();
  #settings:
    | { readonly mark: string; readonly impact: ChangeImpact; readonly interference: string | undefined }
    | undefined;

  constructor(id: string, edits: readonly Edit[]) {
    this.#id = id;
    this.#edits = edits;
  }

  /** Resets the baseline to `before`, the keys just before the step. It's undefined if that revision is compacted. */
  beginStep(before: FleetKeys | undefined): void {
    const hosts = before === undefined ? [] : fleetHosts(before);
    this.#hosts = new Map(
      hosts.flatMap(({ ip, status }) =>
        status ? [[ip, { before: status, isBeforeKnown: true, last: status }]] : [],
      ),
    );
  }

  /** Called after a store outage, which must not count against any host. */
  resetWaits(): void {
    for (const tracked of this.#hosts.values()) tracked.waitingSinceMs = undefined;
  }

  /** Returns the hosts that have been online at any time since the step began. */
  update(
    fleet: FleetKeys,
    { reaches, nowMs }: { readonly reaches: readonly Reach[]; readonly nowMs: number },
  ): TrackedFleet {
    const { impact, interference } = this.#settingsOf(fleet);
    const online = this.#track(fleet);
    const hosts = [...this.#hosts].map(([ip, tracked]): RolloutHost => {
      const now = online.get(ip);
      const effect = impact.effectOn({ ip, status: tracked.last });
      const { kind, place } = effect;
      const reach =
        kind === "entries" || kind === "text" ? reaches.find(({ percent }) => place < percent) : undefined;
      const outcome = reach && now && outcomeAfter(reach, { ip, status: now, effect, fleet });
      tracked.waitingSinceMs = outcome === "waiting" ? (tracked.waitingSinceMs ?? nowMs) : undefined;
      tracked.appliedSinceMs = outcome === "applied" ? (tracked.appliedSinceMs ?? nowMs) : undefined;
      const { before, isBeforeKnown, waitingSinceMs = nowMs, appliedSinceMs = nowMs } = tracked;
      const stats = { before, isBeforeKnown, now, trend: this.#trends.get(ip) };
      return {
        ip,
        kind,
        place,
        isReached: reach !== undefined,
        outcome,
        waitedMs: nowMs - waitingSinceMs,
        ranMs: nowMs - appliedSinceMs,
        ...stats,
      };
    });
    return { hosts, interference };
  }

  /** Records the current statuses, and returns them by host. */
  #track(fleet: FleetKeys): ReadonlyMap<string, AgentStatus> {
    const online = new Map<string, AgentStatus>();
    for (const { ip, status } of fleetHosts(fleet)) {
      if (status === undefined) continue;
      online.set(ip, withOpenLosses(status, fleet, ip));
      const tracked = this.#hosts.get(ip) ?? { before: status, isBeforeKnown: false, last: status };
      tracked.last = status;
      this.#hosts.set(ip, tracked);
      this.#trends.set(ip, trendWith(this.#trends.get(ip), status));
    }
    return online;
  }

  /** Cached until a setting changes: a put raises the newest revision, and a delete lowers the count. */
  #settingsOf(fleet: FleetKeys): {
    readonly impact: ChangeImpact;
    readonly interference: string | undefined;
  } {
    let [count, newest] = [0, 0];
    for (const [key, { modRevision }] of fleet.keys) {
      if (key === switchKey(fleet.prefix) || key.endsWith(`/${STATUS_KEY}`)) continue;
      if (settingOfKey(fleet.prefix, key) === undefined) continue;
      count += 1;
      newest = Math.max(newest, modRevision);
    }
    const mark = `${count} ${newest}`;
    if (this.#settings?.mark !== mark) {
      const impact = new ChangeImpact({ id: this.#id, edits: this.#edits, fleet });
      this.#settings = { mark, impact, interference: interference(this.#id, this.#edits, fleet.keys) };
    }
    return this.#settings;
  }
}

/** A status from before the step doesn't count, even if it names the same lists. */
function outcomeAfter(
  reach: Reach,
  host: {
    readonly ip: string;
    readonly status: AgentStatus;
    readonly effect: Effect;
    readonly fleet: FleetKeys;
  },
): RolloutHost["outcome"] {
  const { ip, effect, fleet } = host;
  const writtenAt = fleet.keys.get(`${fleet.prefix}/${ip}/${STATUS_KEY}`)?.modRevision ?? 0;
  if (writtenAt <= reach.revision) return "waiting";
  // Force a nonzero revision, so that a host whose last list is deleted must confirm that too.
  const outcome = outcomeOf(host, { ...effect.wanted, revision: Number.MAX_SAFE_INTEGER });
  return outcome === "applied" || outcome === "refused" ? outcome : "waiting";
}
