/** The fleet's volume, as `logctl top -w json` prints it and the console shows it. */

import {
  addVolume,
  largestFirst,
  noVolume,
  packVolume,
  type TopDimension,
  type TopOrder,
  type TopResponse,
  unpackVolume,
  type Volume,
} from "../../../conf/fleet/top-query.ts";

export const TOP_LIMIT = 20;

type TopRow = Volume & {
  /** Empty for the sources that have no pod, namespace or topic. */
  readonly name: string;
  /** Set for a file or a pod. */
  readonly host?: string;
};

export type TopReport = {
  /** When the measurement ended (ISO 8601, UTC). */
  readonly time: string;
  readonly by: TopDimension;
  readonly sort: TopOrder;
  readonly windowMs: number;
  readonly rows: readonly TopRow[];
  /** The sum of all sources that are in no row, or null. */
  readonly other: Volume | null;
  /** The rows plus `other`. */
  readonly total: Volume;
  /** A host had more names than fit into its response. `other` may then hide a row, or a part of one. */
  readonly areRowsPartial: boolean;
  readonly hosts: TopHosts;
};

/** Only the hosts that responded are in the sums. */
type TopHosts = { readonly responded: number } & Readonly<
  Record<"offline" | "tooOld" | "silent" | "denied" | "notAsked" | "configRejected", readonly string[]>
> & { readonly failed: readonly { readonly host: string; readonly reason: string }[] };

export type HostVolume = Extract<TopResponse, { rows: unknown }>;

/** Whether a name means something else on each host. */
export function isPerHost(by: TopDimension): boolean {
  return by === "file" || by === "pod" || by === "host";
}

export function sumHosts(
  responses: ReadonlyMap<string, HostVolume>,
  { by, sort, limit }: { readonly by: TopDimension; readonly sort: TopOrder; readonly limit: number },
): Pick<TopReport, "rows" | "other" | "total" | "areRowsPartial"> {
  const rows: TopRow[] = [];
  /** The rows that hosts have in common, by name. */
  const shared = new Map<string, TopRow>();
  const others: Volume[] = [];
  for (const [host, response] of responses) {
    // An idle host has a row too.
    if (by === "host") rows.push(Object.assign(unpackVolume(response.rows[0]?.[1] ?? []), { name: host }));
    else
      for (const [name, numbers] of response.rows) {
        const volume = unpackVolume(numbers);
        if (isPerHost(by) && name !== "") rows.push(Object.assign(volume, { name, host }));
        else
          addVolume(
            shared.getOrInsertComputed(name, () => ({ name, ...noVolume() })),
            volume,
          );
      }
    if (response.other !== undefined) others.push(unpackVolume(response.other));
  }
  const sorted = [...rows, ...shared.values()].sort(largestFirst(sort));
  const shown = withRowsMax({ rows: sorted, other: others.length === 0 ? null : sumOf(others) }, limit);
  // If a host's smallest row is shown, the next one might have been too.
  const mayLackRows = ([host = "", { length }]: [string | undefined, readonly TopRow[]]) =>
    length < limit && responses.get(host)?.other !== undefined && responses.get(host)?.rows.length === length;
  return {
    ...shown,
    total: sumOf([...shown.rows, shown.other ?? noVolume()]),
    areRowsPartial: isPerHost(by)
      ? Map.groupBy(shown.rows, ({ host }) => host)
          .entries()
          .some(mayLackRows)
      : others.length > 0,
  };
}

/** Moves the rows beyond the limit into `other`. */
export function withRowsMax<Report extends Pick<TopReport, "rows" | "other">>(
  report: Report,
  limit: number,
): Report {
  const rest = [...report.rows.slice(limit), ...(report.other === null ? [] : [report.other])];
  const rows = report.rows
    .slice(0, limit)
    .map(({ name, host, ...volume }) => ({ name, ...(host !== undefined && { host }), ...sumOf([volume]) }));
  return { ...report, rows, other: rest.length === 0 ? null : sumOf(rest) };
}

/** Rounded as in a response. */
function sumOf(volumes: readonly Volume[]): Volume {
  return unpackVolume(packVolume(volumes.reduce(addVolume, noVolume())));
}
