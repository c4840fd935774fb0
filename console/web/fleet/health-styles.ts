import type { Health } from "../../protocol/fleet.ts";
import type { Tone } from "../components/icon.tsx";

export const HEALTH_STYLES: Readonly<Record<Health, { readonly word: string; readonly tone: Tone }>> = {
  down: { word: "Offline", tone: "bad" },
  failing: { word: "Failing", tone: "bad" },
  behind: { word: "Lagging", tone: "warn" },
  warning: { word: "Warning", tone: "warn" },
  healthy: { word: "Healthy", tone: "good" },
};
