/** The store keeps what a rollout says in the words of a terminal. The page has no word "bake", and no times such as "2m0s". */

import { PHASES } from "../../../ctl/fleet/rollout/cli/status.ts";
import type { RolloutState } from "../../../ctl/fleet/rollout/storage/schema.ts";

/** Only where the engine writes a time: the rest of a reason may be a person's text, or a path. */
const TIME = /(?<=baking for |no word after |a line has waited for )(?:(\d+)h)?(?:(\d+)m)?(\d+)s\b/g;

/** What happens now. `waitsFor` is the note of who steers, and may be empty. */
export function noteOf(
  { phase, reaches, why }: Pick<RolloutState, "phase" | "reaches" | "why">,
  waitsFor: string,
): string {
  if (why !== undefined) return withPageTimes(why);
  if (phase !== "stepping") return PHASES[phase].now;
  if (waitsFor === "" && reaches.length === 0) return PHASES.stepping.now;
  return withPageTimes(waitsFor).replace("baking for", "watching the reached hosts for");
}

/** "2m0s" becomes "2 min", and "1m30s" "1 min 30 s". */
export function withPageTimes(text: string): string {
  return text.replace(TIME, (_, h = "0", min = "0", s = "0") => {
    const parts = Object.entries({ h, min, s }).filter(([, count]) => count !== "0");
    return parts.map(([unit, count]) => `${count} ${unit}`).join(" ") || "0 s";
  });
}
