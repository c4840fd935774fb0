import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { ENTRIES_MAX, parseCollectConfig, parseLists } from "../../../../conf/collect/parse-config.ts";
import { mergeLists } from "../../../../conf/fleet/merge-lists.ts";

/** Lists by group, in order of precedence. `own` is the host's list. */
type Lists = Readonly<Record<string, readonly unknown[]>>;

const on = (path: string, topic = "t") => ({ path, topic });
const off = (path: string) => ({ path, off: true });
const written = (lists: Lists) =>
  Object.entries(lists).map(([name, entries]) => ({ group: name === "own" ? undefined : name, entries }));
const merged = (lists: Lists, variables = {}) =>
  mergeLists(written(lists), new Map(Object.entries(variables)));
const running = (lists: Lists, variables = {}) =>
  merged(lists, variables).entries.map((entry) => entry.written);
const parsed = (lists: Lists) =>
  parseLists(
    written(lists).map(({ group, entries }) => ({ group, value: Buffer.from(JSON.stringify(entries)) })),
  );

suite("mergeLists()", () => {
  test("takes the whole entry for each path from the first list that has it", () => {
    const lists = {
      own: [on("/a", "own")],
      web: [on("/b", "web"), { ...on("/a", "web"), from: "end" }],
      all: [on("/a", "all"), on("/b", "all"), on("/c", "all")],
    };
    assert.deepEqual(running(lists), [on("/a", "own"), on("/b", "web"), on("/c", "all")]);
    assert.deepEqual(
      merged(lists).hidden.map(({ entry, by }) => [entry.group, entry.number, by.group]),
      [
        ["web", 2, undefined],
        ["all", 1, undefined],
        ["all", 2, "web"],
      ],
    );
  });

  test("lets `off` hide the path in later lists, and not in earlier ones", () => {
    assert.deepEqual(running({ own: [off("/a")], web: [on("/a")], all: [on("/a"), on("/b")] }), [on("/b")]);
    assert.deepEqual(running({ own: [on("/a")], web: [off("/a")] }), [on("/a")]);
  });

  test("runs an entry with `off: false`, without that field", () => {
    assert.deepEqual(running({ own: [{ ...on("/a"), off: false }] }), [on("/a")]);
  });

  test("compares paths after interpolation, treating variable values as literals", () => {
    const lists = { own: [off("/prod/a"), off("/*/b")], web: [on("/${env}/a"), on("/${star}/b")] };
    assert.deepEqual(running(lists, { env: "prod", star: "*" }), [on("/${star}/b")]);
  });

  test("names both groups that disagree on a path, the winner first", () => {
    assert.deepEqual(merged({ web: [on("/a", "1")], eu: [on("/a", "2")], us: [off("/a")] }).conflicts, [
      { path: "/a", groups: ["web", "eu"] },
      { path: "/a", groups: ["web", "us"] },
    ]);
  });

  test("reports no conflict if groups agree or the override is intentional", () => {
    for (const lists of [
      { web: [on("/a")], eu: [{ topic: "t", off: false, path: "/a" }] },
      { web: [off("/a")], all: [on("/a")] },
      { own: [on("/a")], web: [on("/a", "1")], eu: [on("/a", "2")] },
    ])
      assert.deepEqual(merged(lists).conflicts, []);
  });
});

suite("parseLists()", () => {
  const refuses = (lists: Lists, message: RegExp) =>
    assert.throws(() => parsed(lists), { code: "EBADCONFIG", message });

  test("matches parseCollectConfig() if the host has only its own list", () => {
    const own = [on("/a"), { ...on("/b"), off: true }, on("/c")];
    const { entries } = parseCollectConfig(Buffer.from(JSON.stringify(own)));
    assert.deepEqual(
      entries.map(({ path }) => path),
      ["/a", "/c"],
    );
    assert.deepEqual(parsed({ own }).entries, entries);
  });

  test("identifies each issue by its group and its entry number in that group's list", () => {
    refuses(
      { own: [{ path: "/a" }], web: [off("/x"), { ...on("/b"), form: "end" }] },
      /: entry 1 \("\/a"\): .*"topic".*; group web, entry 2 \("\/b"\): .*"form"/,
    );
  });

  test("names the group whose value is not a list", () => {
    for (const value of ["", "[", "{}"])
      assert.throws(() => parseLists([{ group: "web", value: Buffer.from(value) }]), /config: group web: /);
  });

  test("lets a host turn off a group entry that it would reject", () => {
    assert.deepEqual(parsed({ own: [off("/a")], web: [{ ...on("/a"), newField: 1 }] }).entries, []);
  });

  test("rejects a duplicate path in one list, even if one of the two is off", () => {
    refuses({ web: [on("/a"), on("/a")] }, /group web, entry 2 .*entry 1 has the same path/);
    refuses({ own: [off("/a"), on("/a")] }, /entry 2 .*entry 1 has the same path/);
  });

  test("rejects an `off` that is not a boolean or has no path", () => {
    for (const entry of [{ ...on("/a"), off: "true" }, { path: "/a", off: null }, { off: true }])
      refuses({ own: [entry] }, /field "off" must be true or false, and requires a "path" field/);
  });

  test("warns about a host's `off` that matches no entry", () => {
    const web = [on("/*.log")];
    assert.match(parsed({ own: [off("/a.log")], web }).warnings.join(), /^entry 1 .*"off" has no effect/);
    for (const lists of [
      { own: [off("/*.log")], web },
      { own: [{ ...on("/a"), off: true }] },
      { eu: [off("/a")], web },
    ])
      assert.deepEqual(parsed(lists).warnings, []);
  });

  test("warns if another entry ships the files of a disabled entry without its redaction", () => {
    const redact = [{ pattern: "secret" }];
    for (const path of ["/logs/pay.log", "/logs/pay/*.log", "/logs/{pay,card}.log", "/logs/pay[0-9].log"]) {
      const warningsWith = (catchAll: object) =>
        [
          { own: [off(path)], eu: [{ ...on(path), redact }], web: [{ ...on(path), redact }, catchAll] },
          { own: [{ ...on(path), redact, off: true }, catchAll] },
        ].flatMap((lists) => parsed(lists).warnings);
      const warning = `"${path}" is disabled, so the entry "/logs/**" ships its files without their redaction: add them to that entry's excludePaths`;
      assert.deepEqual(warningsWith(on("/logs/**")), [warning, warning]);
      assert.deepEqual(warningsWith({ ...on("/logs/**"), redact }), []);
      assert.deepEqual(warningsWith({ ...on("/logs/**"), excludePaths: [path] }), []);
      assert.deepEqual(warningsWith(on("/logs/*.txt")), []);
    }
  });

  test("counts the entries of all lists against the limit", () => {
    const web = Array.from({ length: ENTRIES_MAX }, (_, index) => on(`/${index}`));
    refuses({ own: [on("/a")], web }, /10001 entries, expected at most 10000/);
  });
});
