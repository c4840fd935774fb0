import { isDeepStrictEqual } from "node:util";
import type { AgentReport } from "../../../ctl/fleet/agents/report.ts";
import type { HostRow } from "../../protocol/fleet.ts";
import { hostRow } from "./host-row.ts";

/** Of hosts that are gone. Beyond it, those that went first are forgotten. */
export const GONE_HOSTS_MAX = 10_000;

const GONE = {
  why: "no living agent: it has stopped, or cannot reach the store",
  next: "start it, and read its log; if its server is gone for good, open this row to forget it",
} as const;

/**
 * The rows of a fleet. A status ends with its lease, and a host may have no other key. So the roster remembers who was there: such a host
 * stays as down until it is back, or a person forgets it.
 */
export class Roster {
  #rows = new Map<string, HostRow>();
  /** The run of the agent that each row has last shown. */
  readonly #instances = new Map<string, string>();
  readonly #made = new WeakMap<AgentReport, HostRow>();

  /** By their keys. A row that has not changed is the same object, and each change makes a new map. */
  get rows(): ReadonlyMap<string, HostRow> {
    return this.#rows;
  }

  /** `agents`: all that the store knows of. */
  take(agents: readonly AgentReport[]): void {
    const rows = new Map<string, HostRow>();
    for (const agent of agents) {
      const row = this.#made.get(agent) ?? this.#rowOf(agent);
      rows.set(row.key, row);
    }
    const missed = [...this.#rows.values()].filter(({ key }) => !rows.has(key));
    const living = new Set(missed.length === 0 ? [] : agents.map(({ status }) => status?.instance?.id));
    const gone = missed.filter((row) => this.#hasDied(row, living)).slice(0, GONE_HOSTS_MAX);
    for (const row of gone) rows.set(row.key, row.isGone ? row : goneRow(row));
    for (const { key } of missed) if (!rows.has(key)) this.#instances.delete(key);
    this.#rows = rows;
  }

  /** Passes over those that the store still knows. */
  forget(ids: readonly string[]): void {
    this.#rows = new Map(this.#rows);
    for (const id of ids.filter((one) => this.#rows.get(one)?.isGone)) {
      this.#rows.delete(id);
      this.#instances.delete(id);
    }
  }

  #rowOf(agent: AgentReport): HostRow {
    const told = hostRow(agent);
    const before = this.#rows.get(told.key);
    const fresh = told.health === "down" && before ? { ...told, ...remembered(before, told) } : told;
    const row = before !== undefined && isDeepStrictEqual(fresh, before) ? before : fresh;
    this.#made.set(agent, row);
    // An agent whose status cannot be read lives too. A machine that is only shown under a second address has neither.
    if (agent.state === "alive" && (agent.status !== undefined || agent.configState === "unknown"))
      this.#instances.set(row.key, agent.status?.instance?.id ?? "");
    else this.#instances.delete(row.key);
    return row;
  }

  /** Not so if somebody has deleted the keys of a host that was down, or if its agent now goes by another identity. */
  #hasDied({ key }: HostRow, living: ReadonlySet<string | undefined>): boolean {
    const instance = this.#instances.get(key);
    return instance !== undefined && !living.has(instance);
  }
}

/** Only its status has told its name, and the groups of its file. */
function remembered({ name, groups, asOfMs }: HostRow, now?: HostRow) {
  return { name, asOfMs, groups: [...new Set([...groups, ...(now?.groups ?? [])])] };
}

function goneRow(row: HostRow): HostRow {
  return { key: row.key, id: row.id, health: "down", ...remembered(row), ...GONE, isGone: true };
}
