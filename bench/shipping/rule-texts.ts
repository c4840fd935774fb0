// The logs of the agent-rules benchmark. Most are derived from real log text.
import { seededRandom } from "../../test/support/simulation/seeded-random.ts";

const LINES_PER_TRACE = 40;
const FRAMES = 12;
const ACCESS_LINES = 50_000;
const START_MS = Date.UTC(2026, 0, 1);
export const BROWSERS = [
  "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/131.0.0.0 Safari/537.36",
  "Mozilla/5.0 (iPhone; CPU iPhone OS 17_5 like Mac OS X) AppleWebKit/605.1.15 Mobile/15E148",
  "curl/8.5.0",
];

/** Stack frames are left out, so that each line is a record for every shipper. */
export function linesOf(text: Buffer): readonly string[] {
  return text
    .toString("latin1")
    .split(/\r?\n/)
    .filter((line) => /^\S/.test(line) && !/^(?:Caused by|[\w.$]+(?:Exception|Error))\b/.test(line));
}

/** Replaces every fortieth line with an error and its stack trace. */
export function withTraces(lines: readonly string[]): readonly string[] {
  return lines.map((line, index) => {
    if (index % LINES_PER_TRACE !== 0) return line;
    const frames = Array.from(
      { length: FRAMES },
      (_, depth) =>
        `\tat com.example.shop.orders.Handler${depth}.handle(Handler${depth}.java:${(index + 37 * depth) % 900})`,
    );
    const time = new Date(START_MS + index * 3).toISOString();
    return [
      `${time} ERROR [http-${index % 20}] c.e.s.Orders - request failed`,
      `java.lang.IllegalStateException: order ${index} is closed`,
      ...frames,
    ].join("\n");
  });
}

/** Wraps each line as containerd does. */
export function asCri(lines: readonly string[]): readonly string[] {
  return lines.map((line, index) => {
    const nanos = String((index * 7919) % 1e6).padStart(6, "0");
    return `${new Date(START_MS + index * 3).toISOString().replace("Z", `${nanos}Z`)} stdout F ${line}`;
  });
}

/** A synthetic access log in nginx's combined format. */
export function accessLines(): readonly string[] {
  const random = seededRandom(1);
  const below = (limit: number) => Math.floor(random.next() * limit);
  const pick = (...all: readonly unknown[]) => all[below(all.length)];
  return Array.from({ length: ACCESS_LINES }, (_, index) => {
    const [, day, month, year, clock] = new Date(START_MS + index * 20).toUTCString().split(" ");
    const request = `${pick("GET", "GET", "POST")} /api/v1/${pick("orders", "users", "cart")}/${below(1e7)} HTTP/1.1`;
    const referer = `https://shop.example.com/${pick("", "cart", "search?q=shoes")}`;
    return `10.${below(256)}.${below(256)}.${below(256)} - user${below(500)} [${day}/${month}/${year}:${clock} +0000] "${request}" ${pick(200, 200, 200, 304, 404, 500)} ${below(1e5)} "${referer}" "${pick(...BROWSERS)}"`;
  });
}

/** Wraps each line as pino does. Three in four are logged within a trace. */
export function asJson(lines: readonly string[]): readonly string[] {
  const random = seededRandom(1);
  const hex = (length: number) =>
    Array.from({ length }, () => Math.floor(random.next() * 16).toString(16)).join("");
  return lines.map((msg, index) =>
    JSON.stringify({
      level: index % 10 === 0 ? 40 : 30,
      time: new Date(START_MS + index * 3),
      pid: 1,
      hostname: "web-1",
      ...(index % 4 > 0 && { trace_id: hex(32), span_id: hex(16) }),
      msg,
    }),
  );
}
