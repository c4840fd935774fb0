import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { errorMessage } from "../../../../base/errors.ts";
import { isOfKind } from "../../../../conf/collect/entry.ts";
import { parseCollectConfig } from "../../../../conf/collect/parse-config.ts";
import { readLists } from "../../../../logagent/control/config/entry-checks.ts";

const json = (value: unknown) => Buffer.from(JSON.stringify(value));
const journal = (field: unknown, more: object = {}) => ({ journal: field, topic: "t", ...more });
const syslog = (listen: unknown, more: object = {}) => ({ syslog: { listen }, topic: "t", ...more });

interface Agent {
  readonly ip?: string;
  readonly allow?: string[];
  readonly variables?: Record<string, string>;
  readonly isLastGood?: boolean;
}

/** Resolves the host's own list and its groups' lists as an agent does. */
function run(lists: Record<string, readonly object[]>, agent: Agent = {}) {
  const { ip = "10.0.0.7", allow = ["/var/log/**"], variables = {}, isLastGood = false } = agent;
  const sources = Object.entries(lists).map(([name, entries]) => ({
    group: name === "own" ? undefined : name,
    value: json(entries),
  }));
  return readLists({ lists: sources, refusal: undefined }, { ip, allow, variables }, { ip, isLastGood });
}

const pathsOf = (...args: Parameters<typeof run>) => run(...args).entries.map(({ path }) => path);

/** The error with which an agent rejects a list of only this entry. */
function errorOf(entry: object, agent?: Agent): string {
  try {
    run({ own: [entry] }, agent);
  } catch (error) {
    return errorMessage(error).replace(/^Cannot use collect config: entry 1(?: \(".*?"\))?: /, "");
  }
  return assert.fail(`${JSON.stringify(entry)} is taken`);
}

suite("the derived path of an entry", () => {
  test("is the journal's name, or else its filters in canonical order", () => {
    const own = [
      journal({}),
      journal({ units: ["b.service", "a.service"], priority: "info" }),
      journal({ units: ["a.service"], name: "web" }),
    ];
    assert.deepEqual(pathsOf({ own }), [
      "journal:all",
      "journal:a.service,b.service,priority=info",
      "journal:web",
    ]);
  });

  test("normalizes a syslog address", () => {
    const own = ["TCP://[0:0::1]:0514", "udp://localhost:514"].map((listen) => syslog(listen));
    assert.deepEqual(pathsOf({ own }), ["syslog:tcp://[::1]:514", "syslog:udp://127.0.0.1:514"]);
  });

  test("is not a glob: a unit may contain wildcards, brackets and backslashes", () => {
    const { warnings } = run({ own: [journal({ units: ["getty@tty[1].service", "a\\x2db.mount", "{*"] })] });
    assert.deepEqual(warnings, []);
  });

  test("must be unique in a list", () => {
    assert.throws(() => run({ own: [journal({}), journal({}, { topic: "u" })] }), {
      message:
        'Cannot use collect config: entry 2 ("journal:all"): entry 1 has the same path, expected unique paths: give each entry its own "journal.name"',
    });
  });
});

suite("journal and syslog entries in several lists", () => {
  const web = [journal({ units: ["a.service", "b.service"] }), syslog("udp://0.0.0.0:514")];

  test("a host's entry overrides a group's, and two groups that differ conflict", () => {
    const own = [journal({ units: ["b.service", "a.service"] }, { topic: "mine" })];
    const { entries, merged } = run({ own, web, db: [syslog("UDP://0.0.0.0:514", { topic: "db" })] });
    assert.deepEqual(
      entries.map(({ topic }) => topic),
      ["mine", "t"],
    );
    assert.deepEqual(merged.conflicts, [{ path: "syslog:udp://0.0.0.0:514", groups: ["web", "db"] }]);
  });

  test("an entry is turned off by its input field or by its path", () => {
    const own = [
      { journal: { units: ["a.service", "b.service"] }, off: true },
      { path: "syslog:udp://0.0.0.0:514", off: true },
    ];
    const { entries, warnings } = run({ own, web });
    assert.deepEqual({ entries, warnings }, { entries: [], warnings: [] });
    assert.deepEqual(pathsOf({ own: [journal({}, { off: false })] }), ["journal:all"]);
  });

  test("an `off` entry that matches nothing is a warning, and a typo in it is an error", () => {
    assert.match(
      run({ own: [{ journal: {}, off: true }], web }).warnings.join(),
      /"journal:all"\): "off" has no effect/,
    );
    assert.equal(
      errorOf({ journal: { unit: ["a"] }, off: true }),
      'unknown field "journal.unit", did you mean "units"?',
    );
    assert.equal(
      errorOf(journal({}, { off: "yes" })),
      'field "off" must be true or false, and requires a "journal" field',
    );
  });
});

suite("two entries on one port", () => {
  const PAIRS: readonly (readonly [string, string, boolean])[] = [
    ["tcp://0.0.0.0:514", "udp://0.0.0.0:514", true],
    ["tcp://0.0.0.0:514", "tcp://0.0.0.0:515", true],
    ["tcp://10.0.0.7:514", "tcp://127.0.0.1:514", true],
    ["tcp://0.0.0.0:514", "tcp://[::1]:514", true],
    ["tcp://0.0.0.0:514", "tls://0.0.0.0:514", false],
    ["udp://0.0.0.0:514", "udp://10.0.0.7:514", false],
    ["tcp://[::]:514", "tcp://0.0.0.0:514", false],
    ["tcp://[::]:514", "tls://[::1]:514", false],
    ["tcp://${ip}:514", "tls://10.0.0.7:514", false],
    ["tcp://${ip}:514", "tcp://0.0.0.0:514", false],
  ];
  for (const [first, second, isFine] of PAIRS) {
    test(`${first} beside ${second} is ${isFine ? "fine" : "refused"}`, () => {
      for (const own of [
        [first, second],
        [second, first],
      ].map((pair) => pair.map((one) => syslog(one)))) {
        if (isFine) assert.equal(run({ own }).entries.length, 2);
        else assert.throws(() => run({ own }), /^[^;]*entry 2 [^;]* port 514 is already used by [^;]*$/);
      }
    });
  }

  test("are reported with their groups, and an entry that is off uses no port", () => {
    const lists = { web: [syslog("tcp://0.0.0.0:514")], db: [syslog("tls://10.0.0.7:514")] };
    assert.throws(() => run(lists), {
      message:
        'Cannot use collect config: group db, entry 1 ("syslog:tls://10.0.0.7:514"): TCP port 514 is already used by group web, entry 1 ("syslog:tcp://0.0.0.0:514"), expected one entry per port',
    });
    const own = [syslog("tcp://0.0.0.0:514", { off: true })];
    assert.deepEqual(pathsOf({ own, ...lists }), ["syslog:tls://10.0.0.7:514"]);
  });
});

suite("variables in journal and syslog", () => {
  test("${ip} is an address of either family, with or without brackets", () => {
    for (const listen of ["tcp://${ip}:514", "tcp://[${ip}]:514"]) {
      const listenOn = (ip: string) =>
        run({ own: [syslog(listen)] }, { ip }).entries.find((entry) => isOfKind(entry, "syslog"))?.syslog
          .listen;
      assert.deepEqual(["10.0.0.7", "fd00:0::7"].map(listenOn), [
        "tcp://10.0.0.7:514",
        "tcp://[fd00::7]:514",
      ]);
    }
  });

  test("are interpolated in the path, the filters and the topic", () => {
    const own = [journal({ units: ["app@${env}.service"] }, { topic: "${env}-app" })];
    const [entry] = run({ own }, { variables: { env: "prod" } }).entries;
    assert.deepEqual(
      [entry?.path, entry && isOfKind(entry, "journal") && entry.journal.units, entry?.topic],
      ["journal:app@prod.service", ["app@prod.service"], "prod-app"],
    );
  });

  test("a value that yields no address is rejected, even in the last good config", () => {
    assert.match(
      errorOf(syslog("tcp://${ip}:514"), { ip: "web-1" }),
      /^after variable expansion, field "syslog.listen" is "tcp:\/\/web-1:514", expected .* an IP address/,
    );
    assert.match(errorOf(syslog("tcp://${a}:514"), { variables: { a: "${b}" } }), /is "tcp:\/\/\$\{b\}:514"/);
    for (const isLastGood of [false, true])
      assert.match(
        errorOf(syslog("tcp://0.0.0.0:${port}"), { isLastGood }),
        /^field "syslog" has the unknown variable \$\{port\}, expected one of \$\{hostname\}/,
      );
  });
});

suite("allow and the journal folder", () => {
  test("the whole folder must be allowed", () => {
    for (const allow of ["/var/log/**", "/var/log/journal/**"])
      run({ own: [journal({})] }, { allow: [allow] });
    run({ own: [journal({ directory: "/srv/[j]/" })] }, { allow: ["/srv/**"] });
    assert.equal(
      errorOf(journal({}), { allow: ["/var/log/*"] }),
      `the journal directory "/var/log/journal" is not covered by the allow option (/var/log/*): add "/var/log/journal/**" to allow in the agent config`,
    );
    assert.match(errorOf(journal({ directory: "/run/log/journal" })), /is not covered by the allow option/);
    assert.match(
      errorOf(journal({ directory: "/var/log/../lib" })),
      /is invalid: it must not contain a "\.\." segment/,
    );
  });

  test("a syslog port needs no allow pattern", () => {
    assert.equal(run({ own: [syslog("udp://0.0.0.0:514")] }, { allow: ["/srv/a.log"] }).entries.length, 1);
  });
});

suite("an error in a journal or syslog entry suggests the fix", () => {
  const BOTH = 'write "udp://0.0.0.0:514" or "tcp://0.0.0.0:514"';
  const CASES: readonly (readonly [object, string])[] = [
    [journal(true), 'write "journal": {} for the whole journal'],
    [journal(null), 'write "journal": {} for the whole journal'],
    [journal(false), 'write "off": true'],
    [journal("nginx.service"), 'write "journal": {"units":["nginx.service"]}'],
    [journal(["a", "b"]), 'write "journal": {"units":["a","b"]}'],
    [journal({ units: "nginx" }), 'expected a list: write ["nginx"]'],
    [journal({ units: "a, b" }), 'write ["a","b"]'],
    [journal({ units: [] }), 'write the entry without "units" to disable this filter'],
    [journal({ unit: "nginx" }), 'did you mean "units"?'],
    [journal({ include_units: ["a"] }), 'did you mean "units"?'],
    [journal({ path: "/var/log/journal" }), 'did you mean "directory"?'],
    [journal({ from: "end" }), 'move "from" out of "journal"'],
    [journal({}, { units: ["a"] }), 'field "units" belongs inside "journal"'],
    [journal({ priority: 6 }), 'write "info"'],
    [journal({ priority: "3" }), 'write "err"'],
    [journal({ priority: "INFO" }), 'write "info"'],
    [journal({ priority: "warn" }), 'write "warning"'],
    [journal({ priority: "ERROR" }), 'write "err"'],
    [{ journald: {}, topic: "t" }, 'unknown field "journald", did you mean "journal"?'],
    [{ Syslog: {}, topic: "t" }, 'did you mean "syslog"?'],
    [{ type: "journald", topic: "t" }, 'unknown field "type": write "journal": {}'],
    [{ listen: ":514", topic: "t" }, 'write "syslog": {"listen"'],
    [{ path: "journal", topic: "t" }, 'replace the field with "journal": {}'],
    [{ path: "journal:nginx.service", topic: "t" }, 'replace the field with "journal": {}'],
    [{ path: "udp://0.0.0.0:514", topic: "t" }, 'replace the field with "syslog": {'],
    [journal({}, { path: "/var/log/journal" }), 'use "journal.directory" to set the journal directory'],
    [journal({}, { syslog: {} }), 'it has both "journal" and "syslog", expected only one of'],
    [{ syslog: {}, topic: "t" }, 'field "syslog.listen" is missing'],
    [{ syslog: "udp://0.0.0.0:514", topic: "t" }, 'write "syslog": {"listen":"udp://0.0.0.0:514"}'],
    [
      { syslog: { listen: "tls://0.0.0.0:6514", cert: "/a" }, topic: "t" },
      "under syslog.tls in the agent config",
    ],
    [{ syslog: { address: "0.0.0.0:514" }, topic: "t" }, 'did you mean "listen"?'],
    [syslog(514), BOTH],
    [syslog(":514"), BOTH],
    [syslog("0.0.0.0:514"), BOTH],
    [syslog("localhost:514"), 'write "udp://127.0.0.1:514" or'],
    [syslog("udp://*:514"), 'write "udp://0.0.0.0:514"'],
    [syslog("udp://:514"), 'write "udp://0.0.0.0:514"'],
    [syslog("tcp://::1:514"), 'write "tcp://[::1]:514"'],
    [syslog("tls://0.0.0.0"), 'write "tls://0.0.0.0:6514"'],
    [syslog("tcp://0.0.0.0:65536"), "with an IP address and a port"],
    [syslog("udp://0.0.0.0:514", { from: "end" }), 'field "from" applies only to files and the journal'],
  ];
  for (const [entry, hint] of CASES) {
    test(JSON.stringify(entry), () => {
      const message = errorOf(entry);
      assert.ok(message.includes(hint), message);
    });
  }

  test("each file-only field is rejected by name", () => {
    const names = [
      "excludePaths",
      "pathPattern",
      "container",
      "encoding",
      "partialLineTimeoutMs",
      "ignoreOlderThanSeconds",
    ];
    for (const name of names) {
      assert.equal(
        errorOf(journal({}, { [name]: 1 })),
        `field "${name}" applies only to files, and cannot be used with "journal"`,
      );
      assert.match(errorOf(syslog("udp://0.0.0.0:514", { [name]: 1 })), /only to files.*"syslog"/);
    }
  });

  test("multiline is rejected for syslog", () => {
    assert.match(
      errorOf(syslog("udp://0.0.0.0:514", { multiline: 1 })),
      /only to files and the journal.*"syslog"/,
    );
  });

  test("a valid entry that would not ship what was intended is a warning", () => {
    const warningsOf = (entry: object) => parseCollectConfig(json([entry])).warnings.join();
    assert.match(warningsOf({ path: "/var/log/journal/**", topic: "t" }), /are binary.*use "journal": \{\}/);
    assert.match(
      warningsOf(journal({ units: ["a.service, b.service"] })),
      /write \["a.service","b.service"\]/,
    );
    assert.match(
      warningsOf(journal({}, { exclude: ["/debug/i"] })),
      /slashes and flags are matched literally/,
    );
  });
});
