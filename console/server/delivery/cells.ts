// The verdicts are those of `logctl watermark`. Only `late` is refined, because a published watermark is older than a response.
import { verdictOfGap, worstVerdict } from "../../../conf/fleet/verdict.ts";
import { ANY_TOPIC, mayBeSameTopic } from "../../../conf/fleet/watermark.ts";
import { fleetVerdict, type HostResult, type Range } from "../../../ctl/fleet/watermark/evaluate.ts";
import { byName } from "../../../ctl/format/text.ts";
import {
  type CellMessage,
  type DeliveryCell,
  type DeliveryState,
  type GridRow,
  HOUR_MS,
  type OpenLoss,
} from "../../protocol/delivery.ts";
import { type HostLedger, resultOfLedger, shownGaps, USUAL_LAG_MS } from "../fleet/ledgers.ts";

/** Besides the running hour. */
const FULL_HOURS = 24;
const TOPICS_MAX = 100;
const HOSTS_MAX = 50;

/** A response from a host that is behind. The host has since written its key. */
export interface Refresh extends Pick<HostResult, "topic" | "cause"> {
  readonly askedAtMs: number;
}

export interface FleetLedgers {
  readonly ledgers: readonly HostLedger[];
  /** By agent ID. */
  readonly refreshes: ReadonlyMap<string, Refresh>;
  readonly nowMs: number;
}

/** The verdict of a pending host is that of its gaps so far. */
type HostHour = HostResult & { readonly isPending?: true };

export function hourStarts(nowMs: number, utcMinute: number): number[] {
  const runningMs = nowMs - ((nowMs - utcMinute * 60_000) % HOUR_MS);
  return Array.from({ length: FULL_HOURS + 1 }, (_, at) => runningMs - (FULL_HOURS - at) * HOUR_MS);
}

/** By name. Above the limit, it prefers the topics with an open gap, and then those that are furthest behind. */
export function listedTopics(
  { ledgers, nowMs }: FleetLedgers,
  { search, sinceMs }: { readonly search: string; readonly sinceMs: number },
): { readonly topics: readonly string[]; readonly moreTopics: number } {
  const ranks = new Map<string, number>();
  const add = (topic: string, rank: number) => ranks.set(topic, Math.min(rank, ranks.get(topic) ?? rank));
  for (const ledger of ledgers) {
    const mayBeLate = ledger.progress !== "keeping-up" && ledger.stored?.state === "active";
    for (const { topic, throughMs } of ledger.stored?.topics ?? []) add(topic, mayBeLate ? throughMs : nowMs);
    for (const gap of resultOfLedger(ledger, { sinceMs, untilMs: nowMs }, nowMs).gaps)
      add(gap.topic, gap.acknowledged ? nowMs : -1);
  }
  const found = [...ranks]
    .filter(([topic]) => topic !== ANY_TOPIC && topic.toLowerCase().includes(search.toLowerCase()))
    .sort(([a, rankOfA], [b, rankOfB]) => rankOfA - rankOfB || byName(a, b))
    .map(([topic]) => topic);
  return {
    topics: found.slice(0, TOPICS_MAX).sort(byName),
    moreTopics: Math.max(0, found.length - TOPICS_MAX),
  };
}

export function gridRow(fleet: FleetLedgers, topic: string | undefined, hours: readonly number[]): GridRow {
  const day = { topic, sinceMs: Math.min(...hours), untilMs: Math.max(...hours) + HOUR_MS };
  // Most hosts are complete for all but the last two hours, which takes one evaluation.
  const past = { ...day, untilMs: day.untilMs - 2 * HOUR_MS };
  const hosts = fleet.ledgers
    .filter((ledger) => isCovered(resultOfLedger(ledger, day, fleet.nowMs)))
    .map((ledger) => ({ ledger, ofPast: resultOfLedger(ledger, past, fleet.nowMs) }));
  const cells = hours.map((sinceMs) => {
    const range = { topic, sinceMs, untilMs: sinceMs + HOUR_MS };
    const isPast = range.untilMs <= past.untilMs;
    return cellOf(
      hosts.map(({ ledger, ofPast }) =>
        isPast && ofPast.verdict === "complete" ? ofPast : hostHour(fleet, ledger, range),
      ),
    );
  });
  return { topic, cells };
}

export function cellMessage(fleet: FleetLedgers, range: Range): CellMessage {
  const all = fleet.ledgers.map((ledger) => hostHour(fleet, ledger, range)).filter(isCovered);
  const counts: Partial<Record<DeliveryState, number>> = {};
  for (const state of all.map(stateOf)) counts[state] = (counts[state] ?? 0) + 1;
  const notable = all
    .filter((host) => host.verdict !== "complete" || host.cause !== undefined)
    .sort((a, b) => listRank(a) - listRank(b) || byName(a.agent, b.agent));
  return {
    ...cellOf(all),
    counts,
    hosts: notable.slice(0, HOSTS_MAX).map((host) => {
      const { agent, throughMs, cause } = host;
      return { agent, state: stateOf(host), throughMs, cause, gaps: shownGaps(host) };
    }),
    moreHosts: Math.max(0, notable.length - HOSTS_MAX),
    agentsWithLoss: notable.filter((host) => openLoss([host])).map(({ agent }) => agent),
  };
}

function hostHour({ refreshes, nowMs }: FleetLedgers, ledger: HostLedger, range: Range): HostHour {
  const result = resultOfLedger(ledger, range, nowMs);
  if (range.untilMs > nowMs && result.verdict !== "unknown") return pending(result, undefined);
  if (result.verdict !== "late" || ledger.progress === "silent") return result;
  if (ledger.progress === "keeping-up" || nowMs - (result.throughMs ?? 0) <= USUAL_LAG_MS)
    return pending(result, "it has not reported this hour yet");
  const refresh = refreshes.get(result.agent);
  if (isKnownToBeLate(ledger, range, refresh)) return { ...result, cause: lateCause(range, refresh) };
  const cause = `it is behind, but maybe only in another topic. Asking it requires write permission for ${result.agent}/questions/`;
  return { ...result, verdict: "unknown", cause };
}

function pending(result: HostResult, cause: string | undefined): HostHour {
  return { ...result, verdict: worstVerdict(result.gaps.map(verdictOfGap)), cause, isPending: true };
}

/** A status doesn't say which topic is behind. That takes a key that was written after the hour. */
function isKnownToBeLate(
  { stored }: HostLedger,
  { topic, untilMs }: Range,
  refresh: Refresh | undefined,
): boolean {
  const topics = stored?.topics ?? [];
  if (topic === undefined || topics.length === 1) return true;
  if (refresh !== undefined && refresh.askedAtMs >= untilMs) return true;
  return topics.some(({ throughMs }) => throughMs >= untilMs);
}

function lateCause({ topic = ANY_TOPIC }: Range, refresh: Refresh | undefined): string {
  if (refresh?.cause === undefined || refresh.topic === undefined)
    return "it is behind, and its page lists its problems";
  return mayBeSameTopic(topic, refresh.topic)
    ? refresh.cause
    : `it is furthest behind in ${refresh.topic}: ${refresh.cause}`;
}

function cellOf(hosts: readonly HostHour[]): DeliveryCell {
  const state = stateOf({ verdict: fleetVerdict(hosts), isPending: hosts.some((host) => host.isPending) });
  const loss = openLoss(hosts);
  return loss === undefined || loss === state ? { state } : { state, alsoLoss: loss };
}

/** A loss shows at once, but an hour passes only when every host has reported it. */
function stateOf({
  verdict,
  isPending,
}: Pick<HostResult, "verdict"> & { readonly isPending?: boolean }): DeliveryState {
  return isPending && (verdict === "complete" || verdict === "acknowledged") ? "pending" : verdict;
}

function openLoss(hosts: readonly HostResult[]): OpenLoss | undefined {
  const verdict = worstVerdict(
    hosts.filter(({ gaps }) => gaps.length > 0).flatMap(({ gaps }) => gaps.map(verdictOfGap)),
  );
  return verdict === "lost" || verdict === "possibly-lost" ? verdict : undefined;
}

function listRank(host: HostResult): number {
  const order = ["lost", "possibly-lost", "late", "acknowledged", "unknown", "complete"];
  return order.indexOf(openLoss([host]) ?? host.verdict);
}

function isCovered({ topic, verdict }: HostResult): boolean {
  return topic !== undefined || verdict !== "complete";
}
