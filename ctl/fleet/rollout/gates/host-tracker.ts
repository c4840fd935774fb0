import type { AgentStatus } from "../../../../conf/diagnostics/agent-status.ts";
import { settingOfKey, switchKey } from "../../../../conf/fleet/keys.ts";
import type { FleetKeys } from "../../fleet-keys.ts";
import { fleetHosts, outcomeOf } from "../../hosts.ts";
import { STATUS_KEY } from "../../key-names.ts";
import type { Edit, Reach } from "../storage/schema.ts";
import { disturbance } from "../storage/staging.ts";
import { Audience, type Effect } from "./change-impact.ts";
import { type Trend, trendWith } from "./gates.ts";
import type { Subject } from "./step-or-roll-back.ts";

export interface Sight {
  readonly hosts: readonly Subject[];
  /** Set if a concurrent write has invalidated the staged change. */
  readonly disturbance: string | undefined;
}

interface Memory {
  readonly before: AgentStatus;
  readonly isBeforeKnown: boolean;
  /** Kept because an offline host still belongs to the groups in its agent.yaml. */
  last: AgentStatus;
  waitingSinceMs?: number | undefined;
  appliedSinceMs?: number | undefined;
}

/** Tracks each host during a rollout: the baseline, timers and trend that the gates need. Does no I/O. */
export class Lookout {
  readonly #id: string;
  readonly #edits: readonly Edit[];
  #memories = new Map<string, Memory>();
  readonly #trends = new Map<string, Trend>();
  #settings:
    | { readonly mark: string; readonly audience: Audience; readonly disturbance: string | undefined }
    | undefined;

  constructor(id: string, edits: readonly Edit[]) {
    this.#id = id;
    this.#edits = edits;
  }

  /** Resets the baseline to `before`, the keys just before the step. It's undefined if that revision is compacted. */
  beginStep(before: FleetKeys | undefined): void {
    const hosts = before === undefined ? [] : fleetHosts(before);
    this.#memories = new Map(
      hosts.flatMap(({ ip, status }) =>
        status ? [[ip, { before: status, isBeforeKnown: true, last: status }]] : [],
      ),
    );
  }

  /** Called after a store outage, which must not count against any host. */
  forgetWaits(): void {
    for (const memory of this.#memories.values()) memory.waitingSinceMs = undefined;
  }

  /** Returns the hosts that have been online at any time since the step began. */
  look(
    fleet: FleetKeys,
    { reaches, nowMs }: { readonly reaches: readonly Reach[]; readonly nowMs: number },
  ): Sight {
    const { audience, disturbance } = this.#settingsOf(fleet);
    const living = this.#remember(fleet);
    const hosts = [...this.#memories].map(([ip, memory]): Subject => {
      const now = living.get(ip);
      const effect = audience.effectOn({ ip, status: memory.last });
      const { kind, place } = effect;
      const reach =
        kind === "entries" || kind === "text" ? reaches.find(({ percent }) => place < percent) : undefined;
      const outcome = reach && now && outcomeAfter(reach, { ip, status: now, effect, fleet });
      memory.waitingSinceMs = outcome === "waiting" ? (memory.waitingSinceMs ?? nowMs) : undefined;
      memory.appliedSinceMs = outcome === "applied" ? (memory.appliedSinceMs ?? nowMs) : undefined;
      const { before, isBeforeKnown, waitingSinceMs = nowMs, appliedSinceMs = nowMs } = memory;
      const figures = { before, isBeforeKnown, now, trend: this.#trends.get(ip) };
      return {
        ip,
        kind,
        place,
        isReached: reach !== undefined,
        outcome,
        waitedMs: nowMs - waitingSinceMs,
        ranMs: nowMs - appliedSinceMs,
        ...figures,
      };
    });
    return { hosts, disturbance };
  }

  /** Records the current statuses, and returns them by host. */
  #remember(fleet: FleetKeys): ReadonlyMap<string, AgentStatus> {
    const living = new Map<string, AgentStatus>();
    for (const { ip, status } of fleetHosts(fleet)) {
      if (status === undefined) continue;
      living.set(ip, status);
      const memory = this.#memories.get(ip) ?? { before: status, isBeforeKnown: false, last: status };
      memory.last = status;
      this.#memories.set(ip, memory);
      this.#trends.set(ip, trendWith(this.#trends.get(ip), status));
    }
    return living;
  }

  /** Cached until a setting changes: a put raises the newest revision, and a delete lowers the count. */
  #settingsOf(fleet: FleetKeys): { readonly audience: Audience; readonly disturbance: string | undefined } {
    let [count, newest] = [0, 0];
    for (const [key, { modRevision }] of fleet.keys) {
      if (key === switchKey(fleet.prefix) || key.endsWith(`/${STATUS_KEY}`)) continue;
      if (settingOfKey(fleet.prefix, key) === undefined) continue;
      count += 1;
      newest = Math.max(newest, modRevision);
    }
    const mark = `${count} ${newest}`;
    if (this.#settings?.mark !== mark) {
      const audience = new Audience({ id: this.#id, edits: this.#edits, fleet });
      this.#settings = { mark, audience, disturbance: disturbance(this.#id, this.#edits, fleet.keys) };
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
): Subject["outcome"] {
  const { ip, effect, fleet } = host;
  const writtenAt = fleet.keys.get(`${fleet.prefix}/${ip}/${STATUS_KEY}`)?.modRevision ?? 0;
  if (writtenAt <= reach.revision) return "waiting";
  // Force a nonzero revision, so that a host whose last list is deleted must confirm that too.
  const outcome = outcomeOf(host, { ...effect.wanted, revision: Number.MAX_SAFE_INTEGER });
  return outcome === "applied" || outcome === "refused" ? outcome : "waiting";
}
