import { readFileSync } from "node:fs";

export const MESSAGE = "drawer is stuck";
export const TRACE_ID = "0af7651916cd43dd8448eb211c80319c";
export const SPAN_ID = "b7ad6b7169203331";

/** What real logging libraries printed for {@link MESSAGE}, with the SeverityNumber of the level that each was asked for. */
export const LIBRARY_LINES = readFileSync(new URL("library-lines.tsv", import.meta.url), "utf8")
  .trimEnd()
  .split("\n")
  .map((row) => {
    const [library = "", severity, line = ""] = row.split("\t");
    const traceId = /"([\da-f]{32})"/.exec(line)?.[1];
    const spanId = /"([\da-f]{16})"/.exec(line)?.[1];
    return { library, severityNumber: Number(severity), line, traceId, spanId };
  });

const access = (start: string) =>
  `${start} - ann [04/Mar/2026:10:00:01 +0100] "GET /cart?a=1 HTTP/1.1" 404 153 "http://a/" "curl/8"`;

/** Lines that are written for the tests. */
export const PRESET_LINES = {
  nginx: [
    access("shop:443 10.0.0.1"),
    access("::ffff:1.2.3.4"),
    access("unix:"),
    access("010.0.0.1"),
    access("1.2.3.256"),
  ],
  apache: ['[04/Mar/2026:10:00:01 +0100] a.example TLSv1.3 AES "\\x16\\x03" -'],
  "nginx-error": ["2026/03/04 10:00:01 [crit] 7#8: *9 stuck"],
  "apache-error": [
    "[Wed Mar 04 10:00:01.123456 2026] [core:trace3] [pid 7:tid 8] core.c(12): (13)Denied: [client ::1:54321] stuck",
  ],
  syslog: ['<164>1 2026-03-04T10:00:01Z db1 shop 42 ORDER [a@1 b="c"] stuck'],
  java: [`2026-03-04T10:00:01.123Z ERROR 7 --- [shop] [main] [${TRACE_ID}-${SPAN_ID}] a.Till : stuck`],
  klog: ["W0304 10:00:01.123456 7 till.go:12] stuck"],
  auditd: [
    `type=USER_LOGIN msg=audit(1772618401.123:45): pid=7 uid=0 msg='op=login acct="ann" exe="/bin/sshd" addr=10.0.0.1 res=failed'`,
    `type=USER_END msg=audit(1772618401.123:46): pid=? uid=0 msg='op=close addr=? res=success'`,
  ],
  logfmt: ["level=AUDIT msg=stuck error=jam user=ann source=a.go:1 host=h trace=1 labels=a trace_id=none"],
} as const;
