/** Each tone has its own icon, so that colour is never the only cue. */
export type Tone = "bad" | "warn" | "good" | "busy" | "plain";

const CIRCLE = "M14.25 8a6.25 6.25 0 1 1-12.5 0 6.25 6.25 0 0 1 12.5 0Z";

const PATHS = {
  bad: "M5.4 1.75h5.2l3.65 3.65v5.2l-3.65 3.65H5.4L1.75 10.6V5.4ZM6 6l4 4M10 6l-4 4",
  warn: "M8 2 14.5 13.5h-13ZM8 6.5v3M8 11.5v.01",
  good: `${CIRCLE}M5.4 8.2l1.8 1.8 3.4-3.8`,
  busy: `${CIRCLE}M8 4.75V8l2.2 1.4`,
  plain: `${CIRCLE}M8 7.5V11M8 5v.01`,
  theme: `${CIRCLE}M8 1.75v12.5M8 5l3.5-2M8 8.5l5.5-3.2M8 12l6-3.5`,
  check: "M3.5 8.5l3 3 6-7",
  dots: "M3.5 8h.5M7.75 8h.5M12 8h.5",
  question: "M5 5.5a3 3 0 1 1 4.5 2.6C8.5 8.7 8 9.2 8 10.2M8 13.5v.01",
  flag: "M3.5 14V2.5h9L10.5 6l2 3.5h-9",
  down: "M8 3v10M4 9l4 4 4-4",
  up: "M8 13V3M4 7l4-4 4 4",
} satisfies Record<Tone, string> & Record<string, string>;

export type IconName = keyof typeof PATHS;

/** Decorative: the adjacent text carries the meaning. */
export function Icon({ name }: { readonly name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}
