/** The Top view. The feed takes the query parameters `by`, `sort`, `group` and `host` of `logctl top`. */

export const TOP_FEED = "top";

export type TopDimension = "file" | "host" | "entry" | "topic" | "namespace" | "pod";
export type TopColumn = "written" | "read" | "withheld" | "shipped" | "backlog";

/** Per second, except the backlog. */
export type Volume = Readonly<
  Record<`${TopColumn}Bytes` | `${"read" | "withheld" | "shipped"}Lines`, number>
>;
export type TopRow = Volume & { readonly name: string; readonly host?: string };

/** What the page uses of `logctl top -w json`. */
export interface TopReport {
  readonly time: string;
  readonly by: TopDimension;
  readonly sort: TopColumn | "volume";
  readonly rows: readonly TopRow[];
  readonly other: Volume | null;
  readonly total: Volume;
  readonly hosts: { readonly responded: number };
}

/** Each message replaces the previous one. */
export type TopMessage =
  | {
      readonly kind: "measured";
      readonly report: TopReport;
      /** What the sums lack. */
      readonly notes: readonly string[];
      /** The time between two measurements. */
      readonly everyMs: number;
    }
  /** The load limit delays the first measurement. */
  | { readonly kind: "waiting"; readonly waitMs: number }
  | { readonly kind: "failed"; readonly reason: string };
