/** The page's copy of the fleet, with filtering and sorting. */
import {
  byText,
  countHealths,
  type FleetMessage,
  HEALTHS,
  type HealthCounts,
  type HostRow,
  nameOrder,
  SAMPLES_MAX,
  worstOrder,
} from "../../protocol/fleet.ts";

export interface FleetState extends Pick<FleetMessage, "counts" | "samples" | "hasMore" | "everyMs"> {
  /** Worst first. */
  readonly hosts: readonly Host[];
  /** The server's clock minus the browser's. */
  readonly skewMs: number;
}

interface Host {
  readonly row: HostRow;
  readonly order: string;
}

/** The URL's query parameters. An empty filter matches everything. */
export type Filters = Readonly<Record<"state" | "group" | "q" | "sort", string>>;

/** Sorted in descending order. Hosts without the value come last. */
const SORT_VALUES = new Map<string, (row: HostRow) => number | undefined>([
  ["rate", (row) => row.linesPerSecond],
  ["bytes", (row) => row.bytesReadPerSecond],
  ["behind", (row) => row.bytesBehind],
  ["wait", (row) => row.waitMs],
  ["watermark", (row) => row.watermarkMs && -row.watermarkMs],
  ["age", (row) => row.asOfMs && -row.asOfMs],
]);

export function withMessage(state: FleetState | undefined, message: FleetMessage, nowMs: number): FleetState {
  const { counts, hasMore, everyMs, rows, removed } = message;
  const { hosts = [], samples = [] } = state ?? {};
  const replaced = new Set([...removed, ...rows.map(({ key }) => key)]);
  const fresh = rows.map((row) => ({ row, order: worstOrder(row) }));
  return {
    counts,
    hasMore,
    everyMs,
    skewMs: message.nowMs - nowMs,
    // Mostly sorted already, so this takes about one pass.
    hosts:
      replaced.size === 0
        ? hosts
        : [...hosts.filter(({ row }) => !replaced.has(row.key)), ...fresh].sort(inOrder),
    samples: message.samples.length === 0 ? samples : [...samples, ...message.samples].slice(-SAMPLES_MAX),
  };
}

/** `counts` ignores the state filter, so each count is the number of rows that a click on that state shows. */
export function selectHosts(
  hosts: FleetState["hosts"],
  { state, group, q, sort }: Filters,
): { readonly rows: readonly HostRow[]; readonly counts: HealthCounts } {
  const words = q.toLowerCase().split(/\s+/).filter(Boolean);
  // Prefer an exact match: a user about to forget 10.0.0.1 doesn't mean 10.0.0.10 too.
  const named = state === "down" ? hosts.filter(({ row }) => row.id === q) : [];
  const found = (named.length > 0 ? named : hosts)
    .map(({ row }) => row)
    .filter((row) => (group === "" || group === "all" || row.groups.includes(group)) && hasWords(row, words));
  const rows = isHealth(state) ? found.filter(({ health }) => health === state) : found;
  return { rows: sorted(rows, sort), counts: countHealths(found) };
}

export function isHealth(text: string): boolean {
  return HEALTHS.some((health) => health === text);
}

export function groupsOf(hosts: FleetState["hosts"]): string[] {
  return [...new Set(hosts.flatMap(({ row }) => row.groups))].sort();
}

function hasWords({ id, name, groups, why }: HostRow, words: readonly string[]): boolean {
  if (words.length === 0) return true;
  const text = [id, name, ...groups, why].join(" ").toLowerCase();
  return words.every((word) => text.includes(word));
}

function sorted(rows: readonly HostRow[], sort: string): readonly HostRow[] {
  if (sort === "host")
    return rows
      .map((row) => ({ row, order: nameOrder(row) }))
      .sort(inOrder)
      .map(({ row }) => row);
  const sortValue = SORT_VALUES.get(sort);
  const least = Number.MIN_SAFE_INTEGER;
  return sortValue === undefined
    ? rows
    : rows.toSorted((a, b) => (sortValue(b) ?? least) - (sortValue(a) ?? least));
}

function inOrder(a: Host, b: Host): number {
  return byText(a.order, b.order);
}
