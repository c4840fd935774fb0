import { paritySuite } from "./parity-suite.ts";
import { inFormats, inHex, type Parts, type Step, usageErrors } from "./steps.ts";

const txn = (stdin: string, flags = ""): Step => ({ line: `txn ${flags}`, stdin });

/** Requires empty stores. */
const KEYS: Parts = {
  put: [
    "put a 1",
    "put a 2 --prev-kv --hex",
    { line: "put 'from stdin'", stdin: "line one\nline two\n" },
    `put odd '<b> & "quoted" \u00e9\u4e16\u{1f600}\u2028\t\u0007\u00a0\u200b\\'`,
    "put 'ä key' 'ünïcode ✓'",
    "put -- -dash -v",
    "put a --ignore-value",
    "put a 3 --ignore-lease",
    ...["c1 3", "c2 2", "c3 1", "d 0", "c2 9"].map((pair) => `put ${pair}`),
  ],
  get: [
    ...inFormats("get '' --prefix"),
    ...inHex("get '' --prefix"),
    ...inFormats("get not-there"),
    "get a --print-value-only",
    "get '' --prefix --keys-only",
    "get '' --from-key --count-only -w fields",
    "get --from-key from",
    "get c1 c3",
    "get c --prefix --limit 2 -w json",
    "get '' --prefix --order descend --limit 2",
    "get '' --prefix --sort-by=create",
    ...["KEY", "VERSION", "CREATE", "MODIFY", "value"].flatMap((target) =>
      ["ASCEND", "DESCEND"].map((order) => `get c --prefix --sort-by=${target} --order=${order}`),
    ),
    "get '' --prefix --min-mod-rev=3 --max-mod-rev=6 -w json",
    "get '' --prefix --min-create-rev=3 --max-create-rev=6 -w json",
    "get a --rev 1",
    "get a --rev 2 -w json",
    "get a --consistency s -w json",
  ],
  del: ["del c1", "del c1", "del c1 -w json", "del c2 --prev-kv --hex", "del c3 e --range", "del ''"],
  txn: [
    "put t1 one",
    ...["simple", "json", "fields", "protobuf"].map((format) =>
      txn(
        'mod("t1") > "0"\nval("t1") = "one"\nversion("none") = "0"\ncreate("t1") != "0"\n\n' +
          'put t2 "x \\"y\\"" --prev-kv\nget t1\nget --prefix=true nothing\nput \'t 3\' four\ndel t4 --prev-kv\n\nput t1 no\n\n',
        `-w ${format}`,
      ),
    ),
    txn('c("t1") < "0"\n\nput t1 2\n\nget t1\n\n', "-i"),
    txn('value("missing") = "x"\n\nput never 1\n\nput t 2\nget t\n\n'),
    txn("\nput twice 1\nput twice 2\n\n\n"),
    txn("\n\nput twice 1\ndel twice\n\n"),
    txn(`\n\n${Array.from({ length: 129 }, (_, n) => `put many${n} 1\n`).join("")}\n`),
    txn("\nput with-lease 1 --lease=123\n\n\n"),
    // logctl also explains what is missing.
    { line: "txn", stdin: "\nput a 1\n", same: (text) => text.replace(/^The input ended .*\n/m, "") },
    txn('foo("a") > "0"\n\n\n\n'),
    txn('mod("a") > "q"\n\n\n\n'),
    txn("no comparison\n\n\n\n"),
    txn("\nput\n\n\n"),
  ],
  // Must run before any lease is granted, because server-chosen lease IDs affect the hash.
  compaction: [
    "compaction 4",
    "compaction 3",
    "compaction 99999",
    "compaction 8 --physical",
    "get a --rev 7",
    "get a --rev 8 -w json",
    "endpoint hashkv -w json",
    "endpoint hashkv --rev 9 -w fields",
    "endpoint hashkv --rev 5",
    // Both servers keep the hash that was computed during the compaction.
    "endpoint hashkv --rev 8 -w json",
  ],
  watch: [
    "watch a --rev 2",
    "watch a --rev 2 -w json",
    "watch a --rev 2 -w protobuf",
    { line: "watch --rev $REVISION -- false", env: { ETCDCTL_WATCH_KEY: "t", ETCDCTL_WATCH_RANGE_END: "u" } },
    { line: "watch -i", stdin: "\nfrob\nwatch\nwatch a b --prefix\nprogress\n", code: 1 },
  ],
  lease: [
    ...inFormats("lease list"),
    "lease grant 600 --hex -w fields",
    "put leased 1 --lease $LEASE",
    ...inFormats("get leased"),
    ...inHex("get leased"),
    ...inHex("lease list"),
    ...inHex("lease keep-alive --once $LEASE"),
    ...inHex("lease timetolive $LEASE"),
    { line: "lease keep-alive $LEASE", until: ({ stdout }) => stdout.endsWith("\n") },
    "put leased 2",
    "lease timetolive $LEASE --keys",
    "put leased 3 --lease $LEASE",
    ...inFormats("lease timetolive 123 --keys"),
    "put a 1 --lease 123",
    "lease revoke $LEASE",
    "lease revoke $LEASE",
    "get leased -w json",
    "lease keep-alive 123",
    "lease keep-alive --once 123",
    "lease grant 9999999999",
  ],
  "requests that the store rejects": [
    "get ''",
    "put '' x",
    "get a --rev 100000",
    "put nothing --ignore-value",
    { line: "put large", stdin: "x".repeat(1_600_000) },
    { line: "put large", stdin: "x".repeat(1_500_000) },
    "del large",
    "get a --user root:secret",
    ...[
      "3.7",
      "4.0.0",
      "3.5.1-rc.1+build",
      "3",
      "3.x",
      "v3.6",
      "3.5.0-",
      "3.5.0-a..b",
      "99999999999999999999.0",
    ].map((version) => `downgrade validate ${version}`),
    "downgrade enable 3.x",
  ],
  "usage errors": usageErrors(
    ...[
      "get",
      "put",
      "put a",
      "del",
      "del a b c",
      "compaction",
      "compaction 1 2",
      "txn a",
      "alarm list a",
      "alarm disarm a",
    ],
    ...["--prefix --from-key", "b --prefix", "--keys-only --count-only", "--count-only"].map(
      (more) => `get a ${more}`,
    ),
    ...["-w json --print-value-only", "--order up", "--sort-by size", "--consistency x"].map(
      (more) => `get a ${more}`,
    ),
    "put a 1 --lease zz",
    "put a 1 --ignore-value",
    ...[
      "revoke zz",
      "revoke 11111111111111111111",
      "revoke",
      "grant x",
      "grant",
      "grant 1 2",
      "timetolive",
      "keep-alive 1 2",
    ].map((more) => `lease ${more}`),
    "watch a b --prefix",
    "watch a --",
    "snapshot save",
    ...["validate", "enable ''", "enable 3.6 3.5"].map((more) => `downgrade ${more}`),
    "check perf --load huge",
    "check datascale --load S",
  ),
  // These run last, because the number of keys that `check perf` writes and the short lease's expiry depend on timing.
  // A full `check datascale` on each side is too slow, so check-run.test.ts compares it.
  check: [
    "lease grant 0",
    {
      line: "check perf",
      until: async ({ client }) => {
        const options = { prefix: true, countOnly: true, signal: new AbortController().signal };
        return (await client.range("/etcdctl-check-perf/", options)).count > 10;
      },
      isTimed: true,
      same: (text) =>
        text
          .replace(/^(?:PASS: Throughput is|FAIL: Throughput too low:) \d+ writes\/s\n/, "<throughput>")
          .replace(
            /(?:PASS: Slowest request took <time>|Slowest request took too long: \d+\.\d{6}s)\n/,
            "<slowest>",
          )
          .replace(/(?:PASS: Stddev is|Stddev too high:) \d+\.\d{6}s\n(?:PASS|FAIL)\n$/, "<deviation>")
          .replace(/^Warning: logctl was CPU-bound.*\n/, ""),
    },
  ],
};

paritySuite("key commands give the same output with both tools on both servers", KEYS);
