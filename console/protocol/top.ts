/** The Top view. The feed takes the query parameters `by`, `sort`, `group` and `host` of `logctl top`. */

import type { TopReport } from "../../conf/fleet/top-report.ts";

export const TOP_FEED = "top";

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
  | { readonly kind: "failed"; readonly reason: string };
