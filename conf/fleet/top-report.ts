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
} from "./top-query.ts";

export const TOP_LIMIT = 20;

export type TopRow = Volume & {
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
  /** A host had more names than fit into its response. Its part of a row may then be in `other`. */
  readonly areRowsPartial: boolean;
  readonly hosts: TopHosts;
};

/** Only the hosts that responded are in the sums. */
export type TopHosts = { readonly responded: number } & Readonly<
  Record<"offline" | "tooOld" | "silent" | "denied" | "notAsked", readonly string[]>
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
  const rows = new Map<string, TopRow>();
  const add = (name: string, host: string | undefined, numbers: readonly number[]) => {
    const key = host === undefined ? `/${name}` : `${host}/${name}`;
    const row = rows.get(key) ?? { name, ...(host !== undefined && { host }), ...noVolume() };
    rows.set(key, row);
    addVolume(row, unpackVolume(numbers));
  };
  const others: Volume[] = [];
  for (const [host, response] of responses) {
    // An idle host has a row too.
    if (by === "host") add(host, undefined, []);
    for (const [name, numbers] of response.rows)
      if (by === "host") add(host, undefined, numbers);
      else add(name, isPerHost(by) && name !== "" ? host : undefined, numbers);
    if (response.other !== undefined) others.push(unpackVolume(response.other));
  }
  const sorted = [...rows.values()].sort(largestFirst(sort));
  return {
    ...withRowsMax({ rows: sorted, other: others.length === 0 ? null : sumOf(others) }, limit),
    total: sumOf([...sorted, ...others]),
    areRowsPartial: !isPerHost(by) && others.length > 0,
  };
}

/** Moves the rows beyond the limit into `other`. */
export function withRowsMax<Report extends Pick<TopReport, "rows" | "other">>(
  report: Report,
  limit: number,
): Report {
  const rest = [...report.rows.slice(limit), ...(report.other === null ? [] : [report.other])];
  const rows = report.rows.slice(0, limit).map((row) => ({ ...row, ...sumOf([row]) }));
  return { ...report, rows, other: rest.length === 0 ? null : sumOf(rest) };
}

/** Rounded as in a response. */
function sumOf(volumes: readonly Volume[]): Volume {
  return unpackVolume(packVolume(volumes.reduce(addVolume, noVolume())));
}
