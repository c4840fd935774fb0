/** The parts that the list and a replay's page share. */
import { printable } from "../../../base/text/printable.ts";
import { HOST_STATES, type HostState, type ReplaySummary } from "../../protocol/replay.ts";
import { Badge, Meter, type Tone } from "../components/basic.tsx";
import { countedText, countText } from "../components/format.ts";

export const STATE_STYLES: Readonly<Record<HostState, { readonly word: string; readonly tone: Tone }>> = {
  failed: { word: "Failed", tone: "bad" },
  incomplete: { word: "Incomplete", tone: "bad" },
  expired: { word: "Expired", tone: "bad" },
  blocked: { word: "Blocked", tone: "bad" },
  "too old": { word: "Too old", tone: "warn" },
  running: { word: "Running", tone: "busy" },
  waiting: { word: "Waiting", tone: "plain" },
  canceled: { word: "Canceled", tone: "plain" },
  "nothing sent": { word: "Nothing sent", tone: "warn" },
  done: { word: "Done", tone: "good" },
};

export function StateBadge({ state }: { readonly state: HostState }) {
  return <Badge tone={STATE_STYLES[state].tone}>{STATE_STYLES[state].word}</Badge>;
}

export function Progress({ shownState, share, counts }: ReplaySummary) {
  const all = HOST_STATES.reduce((sum, one) => sum + (counts[one] ?? 0), 0);
  const done = (counts.done ?? 0) + (counts["nothing sent"] ?? 0);
  return (
    <div class="replay-progress">
      <Meter label="Sent" share={share} tone={STATE_STYLES[shownState].tone} />
      <p class="muted small">
        {shownState === "nothing sent" ? "No matching lines" : `${Math.floor(share * 100)}%`},{" "}
        {countText(done)} of {countedText(all, "host")} done
        {counts.blocked !== undefined && `, ${countText(counts.blocked)} blocked`}
      </p>
    </div>
  );
}

export function nameText({ kind, id }: ReplaySummary): string {
  return printable(`${kind === "repair" ? "Repair" : "Replay"} ${id}`);
}

export function filesText({ kind, path }: ReplaySummary): string {
  if (kind === "repair") return `Missing records of ${printable(path ?? "all files")}`;
  return printable(path ?? "All files");
}

/** In the browser's time zone, which it names. */
export function rangeText({ since, until }: ReplaySummary): string {
  const text = (time: string, timeStyle: "medium" | "long") =>
    new Date(time).toLocaleString("en-GB", { dateStyle: "medium", timeStyle });
  return `${text(since, "medium")} to ${text(until, "long")}`;
}
