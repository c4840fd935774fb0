import type { Clock } from "../../../../base/async/clock.ts";
import { counted, someOf } from "../../../../base/text/format.ts";
import type { Io } from "../../../cli/io.ts";
import { canRedraw, Screen, type ScreenIo } from "../../../cli/screen.ts";
import { formatDuration, formatSeconds } from "../../../format/go-text.ts";
import { drawTextTable } from "../../../format/table.ts";
import { oneLine } from "../../../format/text.ts";
import { type ApplyState, applyStateOf } from "../../apply-state.ts";
import { HostChanges, type LiveKeys } from "../../live-keys.ts";

export interface WaitOptions {
  /** Must include the caller's write. Otherwise every host would appear to be up to date. */
  readonly live: LiveKeys;
  readonly ips: readonly string[];
  readonly timeoutMs: number;
  readonly io: ScreenIo & Pick<Io, "signal">;
  readonly clock: Clock;
}

/** Minimum interval between progress updates. */
const PROGRESS_EVERY_MS = 250;

/**
 * Waits until every host has applied or refused its current config or is offline, or until `timeoutMs`. Shows progress,
 * and finally names the hosts that haven't applied. Throws the signal's reason, or the error that ended `live`.
 */
export async function waitForHosts(options: WaitOptions): Promise<WaitResult> {
  const { live, ips, timeoutMs, io, clock } = options;
  const startMs = clock.monotonicMs();
  const states = new Map<string, ApplyState>(ips.map((ip) => [ip, "late"]));
  const late = new Set(ips);
  const view = new WaitView(io);
  using changes = new HostChanges(live, clock);
  for (let progressAtMs = 0; ;) {
    io.signal.throwIfAborted();
    const fleet = live.current;
    const changed = changes.take();
    for (const ip of changed === "all" ? states.keys() : changed) {
      if (!states.has(ip)) continue;
      const state = applyStateOf(ip, fleet);
      states.set(ip, state);
      if (state === "late") late.add(ip);
      else late.delete(ip);
    }
    const waitedMs = clock.monotonicMs() - startMs;
    if (late.size === 0 || waitedMs >= timeoutMs) {
      const result = resultOf(states);
      view.end(result, waitedMs);
      return result;
    }
    if (waitedMs >= progressAtMs) {
      view.progress(resultOf(states), waitedMs);
      progressAtMs = waitedMs + PROGRESS_EVERY_MS;
    }
    await changes.pause(Math.min(progressAtMs, timeoutMs) - waitedMs, io.signal);
  }
}

function resultOf(states: ReadonlyMap<string, ApplyState>): WaitResult {
  const result: WaitResult = { applied: [], refused: [], away: [], late: [] };
  for (const [ip, state] of states) {
    if (typeof state === "string") result[state].push(ip);
    else result.refused.push({ ip, ...state });
  }
  return result;
}

interface Refusal {
  readonly ip: string;
  readonly reason: string;
  /** The lists aren't at fault: the agent doesn't follow groups, usually because it's too old. */
  readonly followsNoGroups?: true;
}

/** Each host is in exactly one list. */
export interface WaitResult {
  readonly applied: string[];
  readonly refused: Refusal[];
  /** Offline, or with an invalid status. */
  readonly away: string[];
  /** Online hosts that have neither applied nor refused the change yet. */
  readonly late: string[];
}

/** Minimum interval between progress lines if the output isn't a terminal. */
const LINE_EVERY_MS = 5_000;
/** Limit on hosts named in one line. `logctl agents` lists all. */
const NAMES_SHOWN_MAX = 10;
/** Limit on distinct reasons shown. The remaining hosts share one line. */
const REASONS_SHOWN_MAX = 5;

/** Shows progress as a live table on a terminal, and as plain lines elsewhere. */
export class WaitView {
  readonly #io: ScreenIo;
  readonly #screen: Screen | undefined;
  #lineAtMs = 0;

  constructor(io: ScreenIo) {
    this.#io = io;
    this.#screen = canRedraw(io) ? new Screen(io) : undefined;
  }

  progress(result: WaitResult, waitedMs: number): void {
    if (this.#screen !== undefined) {
      this.#screen.draw([...tableLines(result, waitedMs), ...namedHosts(result, "waiting")]);
    } else if (waitedMs >= this.#lineAtMs) {
      this.#io.out(`${summary(result, "waiting")}\n`);
      this.#lineAtMs = waitedMs + LINE_EVERY_MS;
    }
  }

  end(result: WaitResult, waitedMs: number): void {
    this.#screen?.draw([]);
    const first = `${summary(result, "timed out")} (${formatDuration(Math.round(waitedMs))})`;
    this.#io.out(`${[first, ...namedHosts(result, "timed out").map((line) => `  ${line}`)].join("\n")}\n`);
  }
}

/** "97 of 100 hosts applied, 1 rejected, 2 offline" */
function summary({ applied, refused, away, late }: WaitResult, lateWord: string): string {
  const all = applied.length + refused.length + away.length + late.length;
  const others = Object.entries({ [lateWord]: late, rejected: refused, offline: away })
    .filter(([, hosts]) => hosts.length > 0)
    .map(([word, hosts]) => `, ${hosts.length} ${word}`);
  return `${applied.length} of ${counted(all, "host")} applied${others.join("")}`;
}

function tableLines({ applied, refused, away, late }: WaitResult, waitedMs: number): string[] {
  const counts = [applied, late, refused, away].map((hosts) => String(hosts.length));
  const header = ["applied", "waiting", "rejected", "offline", "time"];
  return drawTextTable({ header, rows: [[...counts, formatSeconds(waitedMs)]] }, header)
    .trimEnd()
    .split("\n");
}

/** Hosts with the same reason share a line. */
function namedHosts({ refused, away, late }: WaitResult, lateWord: string): string[] {
  const byReason = [...Map.groupBy(refused, ({ reason }) => reason)].sort(
    ([, a], [, b]) => b.length - a.length,
  );
  const line = (word: string, ips: readonly string[], reason?: string) =>
    ips.length === 0
      ? []
      : [oneLine(`${word}: ${someOf(ips, NAMES_SHOWN_MAX)}${reason === undefined ? "" : `: ${reason}`}`)];
  const ipsOf = (refusals: readonly Refusal[]) => refusals.map(({ ip }) => ip);
  return [
    ...byReason
      .slice(0, REASONS_SHOWN_MAX)
      .flatMap(([reason, hosts]) => line("rejected", ipsOf(hosts), reason)),
    ...line(
      "rejected for other reasons",
      ipsOf(byReason.slice(REASONS_SHOWN_MAX).flatMap(([, hosts]) => hosts)),
    ),
    ...line("offline", away),
    ...line(lateWord, late),
  ];
}
