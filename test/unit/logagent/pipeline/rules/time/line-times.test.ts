import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { JsonLine } from "../../../../../../logagent/pipeline/rules/json-line.ts";
import { toRfc3339 } from "../../../../../../logagent/pipeline/rules/time/instant.ts";
import { LineTimes } from "../../../../../../logagent/pipeline/rules/time/line-times.ts";

const READ_AT = "2026-12-25T12:00:00Z";

function timeOf(
  line: string,
  rules: ConstructorParameters<typeof LineTimes>[0] = {},
  readAt = READ_AT,
  modifiedAt?: string,
): string | undefined {
  const found = new LineTimes({ timeZone: "Europe/Berlin", ...rules }).of(
    line,
    JsonLine.parse(line),
    Date.parse(readAt),
    modifiedAt === undefined ? undefined : Date.parse(modifiedAt),
  );
  return found && toRfc3339(found);
}

suite("LineTimes.of()", () => {
  for (const [line, fraction] of [
    ["2026-12-01T09:04:05Z a", "000"],
    ["2026-12-01T14:34:05.123456789+05:30 a", "123456789"],
    ["2026-12-01 10:04:05,12 INFO a", "120"],
    ["2026-12-01 10:04:05 -12 degrees", "000"],
    ["2026-12-01 12:04:05.1234 +03 [7] LOG", "123400"],
    ["2026-12-01 04:04:05 EST [7] LOG", "000"],
    ["2026/12/01 10:04:05 [error] until 2027/01/01 00:00:00", "000"],
    ['10:20:30::1 - - [01/Dec/2026:02:04:05 -0700] "GET /"', "000"],
    ["[Tue Dec 01 10:04:05.123456 2026] [core:error]", "123456"],
    ["Tue Dec  1 09:04:05 UTC 2026", "000"],
    ["Dec  1 10:04:05 2001 sshd[1]: a", "000"],
    ["Dec 01, 2026 10:04:05\u202fAM org.example.Main run", "000"],
    ["01-DEC-2026 10:04:05.123 INFO [main]", "123"],
    ["1:M 01 Dec 2026 10:04:05.123 * Ready", "123"],
    ["Dec  1 10:04:05 pm-db1 sshd", "000"],
    ["Dec  1 10:04:05 MSK-DC1 sshd", "000"],
    ["\x1b[90mDec  1 10:04:05", "000"],
    ["2026-12-01 10:04:05,123-1234-INFO", "123"],
    ["2026-12-01 12:04:05.123 +03:10.0.0.1(5):u@d", "123"],
    ["2026-12-01 17:04:05 GMT+8 a", "000"],
    ["2026-12-01 05:04:05 p.m. +08 a", "000"],
    ["2026-12-01 09:04:05 (UTC) a", "000"],
    ["[01-Dec-2026 18:04:05 Asia/Tokyo] PHP Warning", "000"],
    ["2026-12-01 09:04:05 [UTC] started", "000"],
    ["2026-12-01T09:04:05[UTC] started", "000"],
    ["[01-Dec-2026 04:04:05 US/Eastern] PHP Warning", "000"],
    ["[01-Dec-2026 11:04:05 Etc/GMT-2] PHP Warning", "000"],
    ["[01-Dec-2026 06:04:05 Etc/GMT+3] PHP Warning", "000"],
    ["[01-Dec-2026 06:04:05 America/Argentina/Buenos_Aires] PHP Warning", "000"],
    ["[01-Dec-2026 17:04:05 PRC] PHP Warning", "000"],
    ["[01-Dec-2026 04:04:05 EST5EDT] PHP Warning", "000"],
    ["[01-Dec-2026 18:04:05 Japan] PHP Warning", "000"],
    ["Dec  1 10:04:05 ROC sshd[1]: a", "000"],
    ["2026-12-01 10:04:05 US/EU replication ok", "000"],
    ["2026-12-01 10:04:05 US/login failed", "000"],
    ["Tue Dec  1 10:04:05 MET 2026", "000"],
    ["Dec  1 10:04:05 Japan sshd[1]: a", "000"],
    ["2026-11-30 22:04:05.123 -11 shop@orders LOG:  a", "123"],
    ["2026-11-30 22:04:05 -11:10.0.0.1(5):u@d:[7]:ERROR:  a", "000"],
    ['2026-11-30 22:04:05.123 -11,"shop","orders"', "123"],
    ['2026-12-01 16:04:05.123 +07,"shop","orders"', "123"],
    ['{"timestamp":"2026-11-30 22:04:05.123 -11"}', "123"],
    ["Mon Nov 30 22:04:05 -11 2026", "000"],
    ["2026-12-01 10:04:05 -11", "000"],
    ["2026-11-30 23:04:05 HST [7] LOG", "000"],
    ["2026-12-01 18:34:05 ACST [7] LOG", "000"],
    ["2026:12:01-10:04:05 utm ulogd[7]: a", "000"],
    ["Tue Dec  1 17:04:05 2026 +0800", "000"],
    ["01 Dec 26 10:04:05", "000"],
    ['{"due":"2001-01-01T00:00:00Z","ts":1796115845,"text":"cut', "000"],
    ['{"instant":{"epochSecond":1796115845,"nanoOfSecond":41587000}}', "041587000"],
    ["01.12.2026 10:04:05 a", "000"],
    ["I1201 10:04:05.123456 1 main.go:1] a", "123456"],
    ["\x1b[2m2026-12-01T09:04:05Z\x1b[0m a", "000"],
    ['{"due":"2030-01-01T00:00:00Z","time":1796115845123}', "123"],
    ['{"ts":1796115845.1234567}', "123456700"],
    ['{"ts":1.7961158455e+09}', "500"],
    ['{"time":0.25,"ts":1796115845123456789}', "123456789"],
    ['{"t":{"$date":"2026-12-01T09:04:05.001+00:00"}}', "001"],
  ] as const)
    test(`reads ${JSON.stringify(line)}`, () =>
      assert.equal(timeOf(line), `2026-12-01T09:04:05.${fraction}Z`));

  test("returns undefined for a missing or ambiguous time", () => {
    for (const line of [
      "",
      "took 10:04:05",
      "10:04:05.123 INFO last run 2026-01-01T00:00:00Z",
      "it expires 2036-01-01T00:00:00Z",
      "03/04/2026 10:00:00",
      "2026-02-30 10:00:00",
      "2026-12-01 25:00:00",
      "0001-01-01T00:00:00Z",
      "9999-01-01T00:00:00Z",
      "1796115845",
      '{"due":"2030-01-01T00:00:00Z"}',
      `${"x".repeat(200)} 2026-12-01 10:04:05`,
    ])
      assert.equal(timeOf(line), undefined, line);
  });

  test("infers the missing year around New Year", () => {
    assert.equal(timeOf("Dec 31 23:59:59 a", {}, "2027-01-01T00:00:01Z"), "2026-12-31T22:59:59.000Z");
    assert.equal(timeOf("Jan  1 00:30:00 a", {}, "2026-12-31T23:30:00Z"), "2026-12-31T23:30:00.000Z");
    assert.equal(timeOf("Feb 29 01:00:00 a"), "2024-02-29T00:00:00.000Z");
  });

  test("never infers a year that puts the line after its file's mtime", () => {
    const inFileOf = (modifiedAt: string, line: string) =>
      timeOf(line, { timeZone: "UTC" }, READ_AT, modifiedAt);
    assert.equal(inFileOf("2025-03-27T12:00:00Z", "Mar 20 01:08:03 a"), "2025-03-20T01:08:03.000Z");
    assert.equal(inFileOf("2025-03-27T12:00:00Z", "Mar 30 01:08:03 a"), "2024-03-30T01:08:03.000Z");
    // The writer may be in a time zone further east.
    assert.equal(inFileOf("2025-03-27T12:00:00Z", "Mar 28 01:08:03 a"), "2025-03-28T01:08:03.000Z");
    for (const untrue of ["1970-01-01T00:00:01Z", "2031-01-01T00:00:00Z"])
      assert.equal(inFileOf(untrue, "Mar 20 01:08:03 a"), "2026-03-20T01:08:03.000Z");
  });

  test("handles daylight saving time, and resolves the repeated hour by the read time", () => {
    for (const readAt of ["2026-10-25T00:30:00.000Z", "2026-10-25T01:30:00.000Z"])
      assert.equal(timeOf("2026-10-25 02:30:00", {}, readAt), readAt);
    assert.equal(timeOf("2026-03-29 01:59:59"), "2026-03-29T00:59:59.000Z");
    assert.equal(timeOf("2026-03-29 03:00:00"), "2026-03-29T01:00:00.000Z");
    assert.equal(timeOf("2026-07-01 08:00:00 CST", { timeZone: "+08:00" }), "2026-07-01T00:00:00.000Z");
  });

  test("uses timePattern or timeField", () => {
    const timePattern = String.raw`^(?P<month>\d+)/(?P<day>\d+)/(?P<year>\d+) (?P<hour>\d+):(?P<minute>\d+) (?P<ampm>.M)`;
    assert.equal(timeOf("12/1/26 12:04 AM a", { timePattern }), "2026-11-30T23:04:00.000Z");
    assert.equal(timeOf("2026-12-01 10:04:05", { timePattern }), undefined);
    assert.equal(
      timeOf("msg=audit(1796115845.123:7)", { timePattern: String.raw`audit\((?P<time>[\d.]+)` }),
      "2026-12-01T09:04:05.123Z",
    );
    assert.equal(
      timeOf('{"time":1896115845,"a":{"at":"1796115845"}}', { timeField: "a.at" }),
      "2026-12-01T09:04:05.000Z",
    );
  });
});
