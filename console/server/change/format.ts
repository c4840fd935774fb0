/** Formats diffs and rollout messages for the page. Stored messages use the CLI's wording: "baking", "2m0s". */

import { PHASES } from "../../../ctl/fleet/rollout/cli/status.ts";
import type { RolloutState } from "../../../ctl/fleet/rollout/storage/schema.ts";

/** Matches only the engine's own durations: the rest of a reason may be user text or a path. */
const TIME = /(?<=baking for |no word after |a line has waited for )(?:(\d+)h)?(?:(\d+)m)?(\d+)s\b/g;

/** Describes what the rollout is doing. `waitsFor` is the driver's note and may be empty. */
export function noteOf(
  { phase, reaches, why }: Pick<RolloutState, "phase" | "reaches" | "why">,
  waitsFor: string,
): string {
  if (why !== undefined) return withPageTimes(why);
  if (phase !== "stepping") return PHASES[phase].now;
  if (waitsFor === "" && reaches.length === 0) return PHASES.stepping.now;
  return withPageTimes(waitsFor).replace("baking for", "watching the reached hosts for");
}

/** Rewrites "2m0s" as "2 min" and "1m30s" as "1 min 30 s". */
export function withPageTimes(text: string): string {
  return text.replace(TIME, (_, h = "0", min = "0", s = "0") => {
    const parts = Object.entries({ h, min, s }).filter(([, count]) => count !== "0");
    return parts.map(([unit, count]) => `${count} ${unit}`).join(" ") || "0 s";
  });
}
