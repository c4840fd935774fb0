// The text of the loads: a web service's log, with the mix of repeated words and random IDs that decides how well it compresses.
import { seededRandom } from "../../test/support/simulation/seeded-random.ts";
import { BROWSERS } from "../shipping/rule-texts.ts";
import type { Load } from "./loads.ts";

/** Precedes a line's number. It occurs once in a line, and JSON encoding leaves it unchanged. */
export const NUMBER_PREFIX = "req-";
/** The field of a JSON line that has its number. */
export const NUMBER_FIELD = "request_id";

type Fields = Readonly<Record<string, string | number>>;

const random = seededRandom(1);
const below = (limit: number): number => Math.floor(random.next() * limit);
const pick = <T>(...all: readonly T[]): T => all[below(all.length)] as T;
const hex = (): string =>
  below(2 ** 32)
    .toString(16)
    .padStart(8, "0");
const address = (): string => `10.${below(4)}.${below(256)}.${below(256)}`;

/** Returns a line with its newline, dated now. */
export function lineOf({ format }: Load, number: number): string {
  const time = new Date().toISOString();
  const id = `${NUMBER_PREFIX}${number}`;
  const [level, logger, msg, fields] = nextEvent();
  if (format === "text") {
    const pairs = Object.entries(fields).map(([name, value]) => `${name}=${value}`);
    return `${time} ${level.toUpperCase()} [${id}] c.e.shop.${logger} - ${msg} ${pairs.join(" ")}\n`;
  }
  const json = JSON.stringify({ [NUMBER_FIELD]: id, ts: time, level, logger, msg, ...fields });
  return `${time.slice(0, -1)}${String(below(1e6)).padStart(6, "0")}Z stdout F ${json}\n`;
}

function nextEvent(): readonly [level: string, logger: string, message: string, fields: Fields] {
  const percentile = below(100);
  const duration_ms = Math.round(Math.exp(random.next() * 6) * 10) / 10;
  const table = pick("orders", "users", "carts", "products", "invoices");
  if (percentile < 55) {
    const request = {
      method: pick("GET", "GET", "GET", "POST", "PUT"),
      uri: `/api/v1/${table}/${below(1e7)}`,
    };
    const response = { status: pick(200, 200, 200, 200, 201, 304, 404), bytes: below(5e4), duration_ms };
    return ["info", "http", "request completed", { ...request, ...response, client: address() }];
  }
  if (percentile < 75)
    return [
      "debug",
      "db",
      "query finished",
      { table, rows: below(200), duration_ms, trace_id: hex() + hex() },
    ];
  if (percentile < 87)
    return [
      "info",
      "auth",
      "session refreshed",
      { user: `user${below(5e4)}`, user_agent: pick(...BROWSERS) },
    ];
  if (percentile < 95)
    return [
      "info",
      "payments",
      "payment authorized",
      { order: below(1e7), amount: below(5e4) / 100, currency: pick("EUR", "USD", "GBP") },
    ];
  if (percentile < 99)
    return ["warn", "cache", `key "${table}:${hex()}" expired, reloading`, { duration_ms }];
  const error = `dial tcp ${address()}:8443: ${pick("i/o timeout", "connect: connection refused")}`;
  return [
    "error",
    "upstream",
    "call failed, will retry",
    { error, attempt: 1 + below(3), trace_id: hex() + hex() },
  ];
}
