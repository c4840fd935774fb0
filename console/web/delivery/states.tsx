import { printable } from "../../../base/text/printable.ts";
import { type DeliveryCell, type DeliveryState, HOUR_MS } from "../../protocol/delivery.ts";
import { Icon, type IconName, type Tone } from "../components/icon.tsx";

interface StateStyle {
  readonly word: string;
  readonly tone: Tone;
  readonly icon: IconName;
  readonly meaning: string;
}

export const STATES: Readonly<Record<DeliveryState, StateStyle>> = {
  complete: {
    word: "Complete",
    tone: "good",
    icon: "check",
    meaning: "Every host has delivered what it owed.",
  },
  pending: {
    word: "Pending",
    tone: "plain",
    icon: "dots",
    meaning: "The hour is not over, or a host has yet to report it.",
  },
  late: {
    word: "Late",
    tone: "busy",
    icon: "busy",
    meaning: "A host is behind or offline. Its lines can still arrive.",
  },
  unknown: { word: "Unknown", tone: "plain", icon: "question", meaning: "A host's watermark is not known." },
  "possibly-lost": {
    word: "Possibly lost",
    tone: "warn",
    icon: "warn",
    meaning: "An agent cannot rule out a loss.",
  },
  lost: { word: "Lost", tone: "bad", icon: "bad", meaning: "Some lines will not arrive." },
  acknowledged: {
    word: "Acknowledged",
    tone: "plain",
    icon: "flag",
    meaning: "An operator has accepted each loss.",
  },
};

export const STATE_NAMES = Object.keys(STATES) as readonly DeliveryState[];

/** The zone tells the two hours apart that have the same name when daylight saving time ends. */
const START = new Intl.DateTimeFormat("en-GB", {
  day: "numeric",
  month: "short",
  hour: "2-digit",
  minute: "2-digit",
});
const END = new Intl.DateTimeFormat("en-GB", { hour: "2-digit", minute: "2-digit", timeZoneName: "short" });

export function StateBadge({ state }: { readonly state: DeliveryState }) {
  const { word, tone, icon } = STATES[state];
  return (
    <span class={`badge ${tone}`}>
      <Icon name={icon} />
      {word}
    </span>
  );
}

/** "Late, and lost" */
export function cellText({ state, alsoLoss }: DeliveryCell): string {
  return STATES[state].word + (alsoLoss ? `, and ${STATES[alsoLoss].word.toLowerCase()}` : "");
}

/** "26 Dec, 14:00–14:59 CET" */
export function hourText(sinceMs: number): string {
  return `${START.format(sinceMs)}–${END.format(sinceMs + HOUR_MS - 1)}`;
}

export function topicText(topic: string | undefined): string {
  return topic === undefined || topic === "*" ? "All topics" : printable(topic);
}
