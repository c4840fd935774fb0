import type { Clock } from "../../../../base/async/clock.ts";
import { counted } from "../../../../base/text/format.ts";
import type { Io } from "../../../cli/io.ts";
import { canRedraw, Screen, type ScreenIo } from "../../../cli/screen.ts";
import { formatDuration, formatSeconds } from "../../../format/go-text.ts";
import { drawTable } from "../../../format/table.ts";
import { oneLine } from "../../../format/text.ts";
import { type HostStanding, standingOf } from "../../apply-state.ts";
import { HostChanges, type LiveKeys } from "../../live-keys.ts";

export interface WaitOptions {
  /** Opened after the caller's write. Before it, each host would seem to run what the keys say. */
  readonly live: LiveKeys;
  readonly ips: readonly string[];
  readonly timeoutMs: number;
  readonly io: ScreenIo & Pick<Io, "signal">;
  readonly clock: Clock;
}

/** How often the progress is shown at most. */
const LOOK_EVERY_MS = 250;

/**
 * Resolves as soon as each of the hosts has applied or refused what the keys say now, or is away; else after `timeoutMs`. It shows the
 * progress, and at the end names the hosts that have not applied. Throws the signal's reason, and why `live` has ended.
 */
export async function waitForHosts(options: WaitOptions): Promise<WaitResult> {
  const { live, ips, timeoutMs, io, clock } = options;
  const startMs = clock.monotonicMs();
  const standings = new Map<string, HostStanding>(ips.map((ip) => [ip, "late"]));
  const late = new Set(ips);
  const view = new WaitView(io);
  using changes = new HostChanges(live, clock);
  for (let lookAtMs = 0; ; ) {
    io.signal.throwIfAborted();
    const fleet = live.current;
    const changed = changes.take();
    for (const ip of changed === "all" ? standings.keys() : changed) {
      if (!standings.has(ip)) continue;
      const standing = standingOf(ip, fleet);
      standings.set(ip, standing);
      if (standing === "late") late.add(ip);
      else late.delete(ip);
    }
    const waitedMs = clock.monotonicMs() - startMs;
    if (late.size === 0 || waitedMs >= timeoutMs) {
      const result = resultOf(standings);
      view.end(result, waitedMs);
      return result;
    }
    if (waitedMs >= lookAtMs) {
      view.progress(resultOf(standings), waitedMs);
      lookAtMs = waitedMs + LOOK_EVERY_MS;
    }
    await changes.pause(Math.min(lookAtMs, timeoutMs) - waitedMs, io.signal);
  }
}

function resultOf(standings: ReadonlyMap<string, HostStanding>): WaitResult {
  const result: WaitResult = { applied: [], refused: [], away: [], late: [] };
  for (const [ip, standing] of standings) {
    if (typeof standing === "string") result[standing].push(ip);
    else result.refused.push({ ip, ...standing });
  }
  return result;
}

export interface Refusal {
  readonly ip: string;
  readonly reason: string;
  /** The lists are not at fault: the agent follows no groups, mostly because it is too old. */
  readonly followsNoGroups?: true;
}

/** Each host is in one of the lists. */
export interface WaitResult {
  readonly applied: string[];
  readonly refused: Refusal[];
  /** No status is there, or none that can be read. */
  readonly away: string[];
  /** Alive, and without an answer so far. */
  readonly late: string[];
}

/** A log of a pipeline gets a line so often at most. */
const LINE_EVERY_MS = 5_000;
/** Hosts that one line names. `logctl agents` lists all. */
const NAMES_SHOWN_MAX = 10;
/** Different reasons that are told; the hosts of further ones are named together. */
const REASONS_SHOWN_MAX = 5;

/** What a person sees of a wait: a table that is drawn again at a terminal, and lines elsewhere. */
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
    const first = `${summary(result, "late")} (${formatDuration(Math.round(waitedMs))})`;
    this.#io.out(`${[first, ...namedHosts(result, "late").map((line) => `  ${line}`)].join("\n")}\n`);
  }
}

/** "97 of 100 hosts applied, 1 refused, 2 away" */
function summary({ applied, refused, away, late }: WaitResult, lateWord: string): string {
  const all = applied.length + refused.length + away.length + late.length;
  const others = Object.entries({ [lateWord]: late, refused, away })
    .filter(([, hosts]) => hosts.length > 0)
    .map(([word, hosts]) => `, ${hosts.length} ${word}`);
  return `${applied.length} of ${counted(all, "host")} applied${others.join("")}`;
}

function tableLines({ applied, refused, away, late }: WaitResult, waitedMs: number): string[] {
  const counts = [applied, late, refused, away].map((hosts) => String(hosts.length));
  const header = ["applied", "waiting", "refused", "away", "time"];
  return drawTable({ header, rows: [[...counts, formatSeconds(waitedMs)]] })
    .trimEnd()
    .split("\n");
}

/** Hosts that give the same reason share a line. */
function namedHosts({ refused, away, late }: WaitResult, lateWord: string): string[] {
  const byReason = [...Map.groupBy(refused, ({ reason }) => reason)].sort(
    ([, a], [, b]) => b.length - a.length,
  );
  const line = (word: string, ips: readonly string[], reason?: string) =>
    ips.length === 0
      ? []
      : [oneLine(`${word}: ${someNames(ips)}${reason === undefined ? "" : `: ${reason}`}`)];
  const ipsOf = (refusals: readonly Refusal[]) => refusals.map(({ ip }) => ip);
  return [
    ...byReason
      .slice(0, REASONS_SHOWN_MAX)
      .flatMap(([reason, hosts]) => line("refused", ipsOf(hosts), reason)),
    ...line(
      "refused for other reasons",
      ipsOf(byReason.slice(REASONS_SHOWN_MAX).flatMap(([, hosts]) => hosts)),
    ),
    ...line("away", away),
    ...line(lateWord, late),
  ];
}

function someNames(ips: readonly string[]): string {
  const more = ips.length - NAMES_SHOWN_MAX;
  return `${ips.slice(0, NAMES_SHOWN_MAX).join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}
