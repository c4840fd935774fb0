import { isDeepStrictEqual } from "node:util";
import { hostKeys, watermarkKey } from "../../../conf/fleet/keys.ts";
import { earliestOf, readStoredWatermarks } from "../../../conf/fleet/watermark.ts";
import { isActionable } from "../../../ctl/fleet/agents/findings.ts";
import { readableFindings } from "../../../ctl/fleet/agents/readable-findings.ts";
import type { AgentReport } from "../../../ctl/fleet/agents/report.ts";
import type { KnownKeys } from "../../../ctl/fleet/fleet-keys.ts";
import { machineNameOf } from "../../../ctl/fleet/hosts.ts";
import type { KeyValue } from "../../../store/client/types.ts";
import type { HostRow } from "../../protocol/fleet.ts";
import { consoleWording, healthOf, lagOf, withoutOwnLag } from "../host/health.ts";

/** Truncates a row's message. The Host view shows it in full. */
const WHY_CHARACTERS_MAX = 240;

/** Beyond this, the hosts that disappeared first are forgotten. */
export const GONE_HOSTS_MAX = 10_000;

const GONE = {
  why: "agent is offline: it has stopped or cannot reach the store",
  next: "start the agent and check its log; if the host was decommissioned, click this row to remove it",
} as const;

/**
 * The rows of the Fleet view. A status expires with its lease, and it may be the host's only key. The table therefore
 * keeps such a host as down until it returns or a user forgets it.
 */
export class HostTable {
  #rows = new Map<string, HostRow>();
  /** The agent instance ID last seen for each row. */
  readonly #instances = new Map<string, string>();
  readonly #rowCache = new WeakMap<AgentReport, HostRow>();
  readonly #watermarkCache = new WeakMap<KeyValue, number | undefined>();

  /** By row key. Unchanged rows keep their identity, and every update creates a new map. */
  get rows(): ReadonlyMap<string, HostRow> {
    return this.#rows;
  }

  /** `agents` must be every agent that the store knows. */
  update(agents: readonly AgentReport[], fleet: KnownKeys): void {
    const rows = new Map<string, HostRow>();
    for (const agent of agents) {
      const row = this.#rowCache.get(agent) ?? this.#rowOf(agent, fleet);
      rows.set(row.key, row);
    }
    const missed = [...this.#rows.values()].filter(({ key }) => !rows.has(key));
    const living = new Set(missed.length === 0 ? [] : agents.map(({ status }) => status?.instance?.id));
    const gone = missed.filter((row) => this.#hasDied(row, living)).slice(0, GONE_HOSTS_MAX);
    for (const row of gone) {
      const watermarkMs = this.#storedWatermarkMs(row.id, fleet);
      rows.set(
        row.key,
        row.isGone && row.watermarkMs === watermarkMs ? row : { ...goneRow(row), watermarkMs },
      );
    }
    for (const { key } of missed) if (!rows.has(key)) this.#instances.delete(key);
    this.#rows = rows;
  }

  /** Ignores hosts that still have keys in the store. */
  forget(ids: readonly string[]): void {
    this.#rows = new Map(this.#rows);
    for (const id of ids.filter((one) => this.#rows.get(one)?.isGone)) {
      this.#rows.delete(id);
      this.#instances.delete(id);
    }
  }

  #rowOf(agent: AgentReport, fleet: KnownKeys): HostRow {
    const stored = agent.state === "absent" && { watermarkMs: this.#storedWatermarkMs(agent.id, fleet) };
    const reported = { ...hostRow(agent), ...stored };
    const before = this.#rows.get(reported.key);
    const fresh =
      reported.health === "down" && before ? { ...reported, ...remembered(before, reported) } : reported;
    const row = before !== undefined && isDeepStrictEqual(fresh, before) ? before : fresh;
    this.#rowCache.set(agent, row);
    // An agent with an unreadable status is alive too. A row that is only a machine's second address is not.
    if (agent.state === "alive" && (agent.status !== undefined || agent.configState === "unknown"))
      this.#instances.set(row.key, agent.status?.instance?.id ?? "");
    else this.#instances.delete(row.key);
    return row;
  }

  /** Undefined for a host that has finished or was dismissed, because nothing waits for it. */
  #storedWatermarkMs(id: string, { prefix, keys }: KnownKeys): number | undefined {
    const kv = keys.get(watermarkKey(hostKeys(prefix, id)));
    if (kv === undefined) return undefined;
    if (!this.#watermarkCache.has(kv)) {
      const stored = readStoredWatermarks(kv.value);
      const earliest = stored?.state === "active" ? earliestOf(stored.topics) : undefined;
      this.#watermarkCache.set(kv, earliest?.throughMs || undefined);
    }
    return this.#watermarkCache.get(kv);
  }

  /** False if the host was already down when its keys were deleted, or if its agent now has another identity. */
  #hasDied({ key }: HostRow, living: ReadonlySet<string | undefined>): boolean {
    const instance = this.#instances.get(key);
    return instance !== undefined && !living.has(instance);
  }
}

/** Keeps what only the status reported: the machine's name, and the groups from the agent's config file. */
function remembered({ name, groups, asOfMs }: HostRow, now?: HostRow) {
  return { name, asOfMs, groups: [...new Set([...groups, ...(now?.groups ?? [])])] };
}

function goneRow(row: HostRow): HostRow {
  return { key: row.key, id: row.id, health: "down", ...remembered(row), ...GONE, isGone: true };
}

export function hostRow(agent: AgentReport): HostRow {
  const { id, state, status, groups } = agent;
  const lag = status && lagOf(status);
  const findings = readableFindings(withoutOwnLag(agent.findings, lag)).filter(isActionable);
  const health = healthOf(agent, { worst: findings[0], lags: lag !== undefined });
  const reasons = health === "behind" && lag ? [lag, ...findings] : findings;
  const reason = reasons[0] && consoleWording(reasons[0]);
  return {
    key: state === "duplicate" ? `${id}/${status?.instance?.id}` : id,
    id,
    name: machineNameOf(status),
    health,
    groups,
    why: reason === undefined ? remarkOn(agent) : clipped(reason.problem),
    next: reason?.next,
    more: reasons.length > 1 ? reasons.length - 1 : undefined,
    linesPerSecond: status?.linesPerSecond,
    bytesReadPerSecond: status?.bytesReadPerSecond,
    bytesBehind: status?.totals.bytesBehind,
    waitMs: status && Math.round(status.totals.oldestUnackedAgeMs),
    lags: lag && true,
    watermarkMs: Date.parse(status?.completeThrough ?? "") || undefined,
    asOfMs: Date.parse(status?.asOf ?? "") || undefined,
  };
}

/** An informational remark that needs no action. */
function remarkOn({ configState, status }: AgentReport): string | undefined {
  if (configState === "none") return "no collect config";
  if (configState === "waiting") return "applying a new config";
  // A status reports a path that matches no file only after a minute.
  const { tasks = 0, files, linesAcked } = status?.totals ?? {};
  return tasks > 0 && files === 0 && linesAcked === 0 ? "no matching files yet" : undefined;
}

function clipped(text: string): string {
  return text.length > WHY_CHARACTERS_MAX ? `${text.slice(0, WHY_CHARACTERS_MAX - 1).toWellFormed()}…` : text;
}
