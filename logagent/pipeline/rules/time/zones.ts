import { readZoneSetting } from "../../../../base/fs/zone-file.ts";
import { localOffsets, type OffsetAt } from "./local-zone.ts";

const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
/** Zones change their offset only on quarter-hour boundaries. */
const STEP_MS = 15 * MINUTE_MS;
/** Offsets are cached per step, because Intl lookups are slow. */
const CACHE_SIZE_MAX = 1_024;
const OFFSET = /^(?:UTC|GMT)?([+-])([01]?\d|2[0-3])(?::?([0-5]\d))?$/;

/** Hours ahead of UTC. For ambiguous abbreviations (CST, IST, BST) the entry's zone applies. */
const NAMED = new Map(
  Object.entries({
    Z: 0,
    UTC: 0,
    GMT: 0,
    WET: 0,
    WEST: 1,
    CET: 1,
    CEST: 2,
    EET: 2,
    EEST: 3,
    MEST: 2,
    WAT: 1,
    CAT: 2,
    SAST: 2,
    EAT: 3,
    MSK: 3,
    WIB: 7,
    WITA: 8,
    HKT: 8,
    AWST: 8,
    SGT: 8,
    JST: 9,
    KST: 9,
    ACST: 9.5,
    ACDT: 10.5,
    AEST: 10,
    AEDT: 11,
    NZST: 12,
    NZDT: 13,
    BRT: -3,
    EDT: -4,
    EST: -5,
    CDT: -5,
    MDT: -6,
    MST: -7,
    PDT: -7,
    PST: -8,
    AKDT: -8,
    AKST: -9,
    HST: -10,
  }),
);

const AMBIGUOUS = new Set(["ADT", "AST", "BST", "CST", "GST", "IST"]);

/** tz database names with an area, including those in its `backward` file. */
export const AREA_ZONE = String.raw`(?:Africa|America|Antarctica|Arctic|Asia|Atlantic|Australia|Brazil|Canada|Chile|Etc|Europe|Indian|Mexico|Pacific|US)/(?:[A-Z][a-z]|(?<=Etc/|Australia/)[A-Z])[\w/+-]*`;
/** tz database names without an area. Many are also ordinary words or host names. */
export const PLAIN_ZONE =
  "Cuba|Egypt|Eire|GB-Eire|GB|GMT0|Greenwich|Hongkong|Iceland|Iran|Israel|Jamaica|Japan|Kwajalein|Libya|MET|NZ-CHAT|NZ|Navajo|PRC|Poland|Portugal|ROC|ROK|Singapore|Turkey|UCT|Universal|W-SU|Zulu|EST5EDT|CST6CDT|MST7MDT|PST8PDT";
const IS_AREA_ZONE = new RegExp(`^${AREA_ZONE}$`);
const IS_PLAIN_ZONE = new RegExp(`^(?:${PLAIN_ZONE})$`);

/** Whether this word is always a zone when it follows a time. */
export function isZoneName(word: string): boolean {
  return NAMED.has(word) || AMBIGUOUS.has(word) || OFFSET.test(word) || IS_AREA_ZONE.test(word);
}

/** Whether the text is a tz database name, as opposed to an abbreviation or offset. */
export function isDatabaseName(text: string): boolean {
  return text.includes("/") || IS_PLAIN_ZONE.test(text);
}

/** The UTC offset of a zone as written in a line, or undefined if it is not a known abbreviation or an offset. */
export function offsetMsOf(zone: string): number | undefined {
  const text = zone.replaceAll(/[ ()[\]]/g, "").toUpperCase();
  const [, sign, hours = NAMED.get(text), minutes = 0] = OFFSET.exec(text) ?? [];
  return hours === undefined
    ? undefined
    : (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * MINUTE_MS;
}

/** Read at the first local time. */
let localOffsetAt: OffsetAt | undefined;

/** A time zone, including its daylight saving rules. */
export class Zone {
  readonly #name: string | undefined;
  readonly #offsetsMs = new Map<number, number>();
  #format: Intl.DateTimeFormat | undefined;

  /** Returns undefined if the tz database has no such name. */
  static named(name: string): Zone | undefined {
    try {
      new Intl.DateTimeFormat("en", { timeZone: name });
      return new Zone(name);
    } catch {
      return undefined;
    }
  }

  /** Without a name, uses the process's local zone. */
  constructor(name: string | undefined) {
    this.#name = name;
  }

  /**
   * `localMs` is local time read as UTC. In the repeated hour at the end of DST, the later instant wins once it has
   * passed.
   */
  toUtcMs(localMs: number, { writtenByMs }: { readonly writtenByMs: number }): number {
    const byOld = localMs - this.#offsetAt(localMs - DAY_MS);
    const byNew = localMs - this.#offsetAt(localMs + DAY_MS);
    const fits = (utcMs: number) => utcMs + this.#offsetAt(utcMs) === localMs;
    return byOld !== byNew && fits(byNew) && (!fits(byOld) || byNew <= writtenByMs + MINUTE_MS)
      ? byNew
      : byOld;
  }

  #offsetAt(utcMs: number): number {
    const step = Math.floor(utcMs / STEP_MS);
    const known = this.#offsetsMs.get(step);
    if (known !== undefined) return known;
    if (this.#offsetsMs.size >= CACHE_SIZE_MAX) this.#offsetsMs.clear();
    const offsetMs = this.#lookUpOffset(utcMs);
    this.#offsetsMs.set(step, offsetMs);
    return offsetMs;
  }

  #lookUpOffset(utcMs: number): number {
    if (this.#name === undefined) {
      localOffsetAt ??= localOffsets(readZoneSetting());
      return localOffsetAt(utcMs);
    }
    this.#format ??= new Intl.DateTimeFormat("en", { timeZone: this.#name, timeZoneName: "longOffset" });
    return (
      offsetMsOf(
        this.#format.formatToParts(utcMs).find(({ type }) => type === "timeZoneName")?.value ?? "",
      ) ?? 0
    );
  }
}
