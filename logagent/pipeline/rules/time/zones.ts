const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
/** Zones change their offset only on a quarter of an hour. */
const STEP_MS = 15 * MINUTE_MS;
/** Offsets are kept for so many steps. Asking for one is slow. */
const KEPT_MAX = 1_024;
const OFFSET = /^(?:UTC|GMT)?([+-])([01]?\d|2[0-3])(?::?([0-5]\d))?$/;

/** Hours ahead of UTC. Names with several common meanings (CST, IST, BST) are left to the entry's zone. */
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

/** The names of the tz database that have an area, with those of its `backward` file. */
export const AREA_ZONE = String.raw`(?:Africa|America|Antarctica|Arctic|Asia|Atlantic|Australia|Brazil|Canada|Chile|Etc|Europe|Indian|Mexico|Pacific|US)/(?:[A-Z][a-z]|(?<=Etc/|Australia/)[A-Z])[\w/+-]*`;
/** Its names without an area. Many are also ordinary words or host names. */
export const PLAIN_ZONE =
  "Cuba|Egypt|Eire|GB-Eire|GB|GMT0|Greenwich|Hongkong|Iceland|Iran|Israel|Jamaica|Japan|Kwajalein|Libya|MET|NZ-CHAT|NZ|Navajo|PRC|Poland|Portugal|ROC|ROK|Singapore|Turkey|UCT|Universal|W-SU|Zulu|EST5EDT|CST6CDT|MST7MDT|PST8PDT";
const IS_AREA_ZONE = new RegExp(`^${AREA_ZONE}$`);
const IS_PLAIN_ZONE = new RegExp(`^(?:${PLAIN_ZONE})$`);

/** Is this word a zone wherever it follows a time? */
export function isZoneName(word: string): boolean {
  return NAMED.has(word) || AMBIGUOUS.has(word) || OFFSET.test(word) || IS_AREA_ZONE.test(word);
}

/** Does the text refer to the tz database, and not to an abbreviation or an offset? */
export function isDatabaseName(text: string): boolean {
  return text.includes("/") || IS_PLAIN_ZONE.test(text);
}

/** How far a zone in a line is ahead of UTC. Undefined: the text names no zone. */
export function offsetMsOf(zone: string): number | undefined {
  const text = zone.replaceAll(/[ ()[\]]/g, "").toUpperCase();
  const [, sign, hours = NAMED.get(text), minutes = 0] = OFFSET.exec(text) ?? [];
  return hours === undefined
    ? undefined
    : (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * MINUTE_MS;
}

/** A zone with its daylight saving time. */
export class Zone {
  readonly #name: string | undefined;
  readonly #offsetsMs = new Map<number, number>();
  #format: Intl.DateTimeFormat | undefined;

  /** Undefined: the tz database has no such name. */
  static named(name: string): Zone | undefined {
    try {
      new Intl.DateTimeFormat("en", { timeZone: name });
      return new Zone(name);
    } catch {
      return undefined;
    }
  }

  /** Without a name it is the zone of this process. */
  constructor(name: string | undefined) {
    this.#name = name;
  }

  /** `localMs` is what a clock in the zone shows, read as UTC. In the hour that comes twice, the later one counts once it has come. */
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
    if (this.#offsetsMs.size >= KEPT_MAX) this.#offsetsMs.clear();
    const offsetMs = this.#ask(utcMs);
    this.#offsetsMs.set(step, offsetMs);
    return offsetMs;
  }

  #ask(utcMs: number): number {
    if (this.#name === undefined) return -new Date(utcMs).getTimezoneOffset() * MINUTE_MS;
    this.#format ??= new Intl.DateTimeFormat("en", { timeZone: this.#name, timeZoneName: "longOffset" });
    return (
      offsetMsOf(
        this.#format.formatToParts(utcMs).find(({ type }) => type === "timeZoneName")?.value ?? "",
      ) ?? 0
    );
  }
}
