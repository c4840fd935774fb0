import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { readYaml } from "../../../../conf/schema/yaml.ts";

const read = (text: string, keepsSpelling = true) => readYaml(text, { keepsSpelling });
const valueIn = (text: string, keepsSpelling?: boolean): unknown => {
  const yaml = read(text, keepsSpelling);
  return "problem" in yaml ? assert.fail(yaml.problem) : yaml.value;
};

suite("readYaml()", () => {
  const traps: [what: string, text: string, problem: string | RegExp][] = [
    [
      "a pattern without quotes",
      "allow: [*.log]\n",
      /^line 1, column 9: .* put it in quotes, as in "\*\.log"$/,
    ],
    ["a lone star", "allow: [*]\n", /^line 1, column 9: .* put it in quotes/],
    ["@", "ip: @a\n", "line 1, column 5: invalid YAML: a value cannot start with @: put it in quotes"],
    [
      "a backtick",
      "ip: `a`\n",
      "line 1, column 5: invalid YAML: a value cannot start with `: put it in quotes",
    ],
    ["%", "ip: %h\n", "line 1, column 5: invalid YAML: a value cannot start with %: put it in quotes"],
    ["% at the start of a line", "%h\nip: a\n", /^line 1, column 1: .* is a YAML directive/],
    ["!", "ip: !a\n", /^line 1, column 5: .* is a YAML tag: put it in quotes$/],
    [
      "a template that was not filled in",
      "ip: {{ ip }}\n",
      /^line 1, column 6: .* replace the template placeholder$/,
    ],
    ["a tab in a list", "- path: /a\n\ttopic: a\n", /^line 2, column 1: .* tabs are not allowed/],
    [
      "a tab after spaces",
      "web:\n  - path: /a\n  \ttopic: a\n",
      /^line 3, column 3: .* tabs are not allowed/,
    ],
    ["a tab after enough spaces", "- path: /a\n  \ttopic: a\n", /^line 2, column 3: .* tabs are not allowed/],
    ["a mistake in JSON with tabs", '[\n\t{"a": "b" "c"}\n]', /^line 2, (?!.*a tab)/],
    ["an open quote before a tab", 'a: "b\n  \tc\n', /never closed$/],
    ["two files that were joined", "- a: 1\n\ufeff- a: 2\n", /^line 2, column 1: .*U\+FEFF.* delete it$/],
    ["a byte order mark behind a comment", "# a\n\ufeff- a: 1\n  b: 2\n", /^line 2, column 1: .*U\+FEFF/],
    ["a tab", "sink:\n\ttype: file\n", /^line 2, column 1: .* tabs are not allowed in indentation/],
    ["no space after a colon", "http: off\nip:a\n", /^line 2, column 1: .* write "ip: <value>"$/],
    [
      "no space after a colon, in front",
      "sink:\n  path:/a\n  type: file\n",
      /^line 2, column 3: .* write "path: <value>"/,
    ],
    ["= for a colon", "ip = a\nhttp: off\n", /^line 1, column 1: .* write "ip: <value>"$/],
    [
      "no space after a dash",
      "allow:\n- /a\n-/b\n",
      /^line 3, column 1: .* missing space after the "-" of a list item$/,
    ],
    ["a line without a colon", "http: off\nfoo\n", /^line 2, column 1: .* expected "name: value"$/],
    ["a field that is there twice", "ip: a\nip: b\n", /^line 2, column 1: .* duplicate field "ip"/],
    ["a backslash in double quotes", 'ip: "\\d"\n', /^line 1, column 6: .* write \\\\ for a backslash/],
    [
      "a quote that is not closed",
      'ip: "a\nhttp: off\n',
      /^line 1, column 5: .* the quote " that opens here/,
    ],
    [
      "a colon in a value",
      "ip: a: b\n",
      'line 1, column 5: invalid YAML: a value that contains ": " must be in quotes',
    ],
    ["a list that is not closed", "allow: [/a\nip: a\n", /^line 2, column 1: .* is not closed$/],
    [
      "inconsistent indentation",
      "sink:\n  type: file\n path: /a\n",
      /^line 3, column 1: .* indentation .*does not match/,
    ],
    ["text behind a quote", 'ip: "a"b\n', /^line 1, column 8: .* one pair of quotes$/],
    ["two documents", "ip: a\n---\nip: b\n", /^line 2, column 1: .* expected one per file$/],
    [
      "typographic quotes",
      "ip: “a”\n",
      'line 1, column 5: the typographic quotes “ and ” do not quote a value in YAML: replace them with "',
    ],
    ["an invisible character", "\u200bip: a\n", /^line 1, column 1: .* \(U\+200B\): delete it$/],
  ];
  for (const [what, text, problem] of traps) {
    test(`reports the position and the fix for ${what}`, () => {
      const yaml = read(text);
      assert.ok("problem" in yaml, JSON.stringify(yaml));
      if (typeof problem === "string") assert.equal(yaml.problem, problem);
      else assert.match(yaml.problem, problem);
    });
  }

  test("never echoes a value, which may be a password", () => {
    for (const value of [
      "*hunter2",
      "!hunter2",
      "@hunter2",
      "“hunter2”",
      "a: hunter2",
      '"hunter2',
      "{{ hunter2 }}",
    ]) {
      const yaml = read(`store:\n  password: ${value}\n`);
      assert.ok("problem" in yaml, value);
      assert.ok(!yaml.problem.includes("hunter2"), yaml.problem);
    }
    const joined = read("store:\n  username: a\n  password:hunter2\n");
    assert.ok("problem" in joined && !joined.problem.includes("hunter2"));
  });

  test("treats no-break spaces as spaces in the layout, and keeps them in values", () => {
    assert.deepEqual(valueIn("sink:\n\u00a0\u00a0type:\u00a0file\u00a0\nallow:\n-\u00a0/a\u00a0b\n"), {
      sink: { type: "file" },
      allow: ["/a\u00a0b"],
    });
  });

  test("keeps the spelling of numbers and booleans with keepsSpelling", () => {
    const text = "a: 010\nb: 10.000\nc: True\nd: 10\ne: true\n";
    assert.deepEqual(valueIn(text), { a: "010", b: "10.000", c: "True", d: 10, e: true });
    assert.deepEqual(valueIn("a: 010\nc: True\n", false), { a: 10, c: true });
  });

  test("rejects an ambiguous number without keepsSpelling", () => {
    assert.deepEqual(read("a: 1\nb: 10.000\n", false), {
      problem: "line 2, column 4: the number 10.000 is ambiguous: write 10000 or 10",
    });
  });
});

suite("readYaml() with valuesMax", () => {
  const large = (text: string) => readYaml(text, { keepsSpelling: true, valuesMax: 1_000 });

  test("accepts hundreds of aliases, and merge keys", () => {
    const yaml = large(`a: &a {x: 1, y: 2}\nb: {y: 3, <<: *a}\nc: [${"*a, ".repeat(150)}]\n`);
    const a = { x: 1, y: 2 };
    assert.deepEqual("value" in yaml && yaml.value, { a, b: { x: 1, y: 3 }, c: Array(150).fill(a) });
  });

  test("rejects excessive alias expansion, recursive aliases, and a merge key without a mapping", () => {
    const tenOf = (name: string) => `[${`*${name}, `.repeat(10)}]`;
    const problems = [
      `a: &a [1]\nb: &b ${tenOf("a")}\nc: &c ${tenOf("b")}\nd: ${tenOf("c")}\n`,
      "a: &a [*a]\n",
      "a: {<<: 1}\n",
    ].map(large);
    assert.deepEqual(problems, [
      { problem: "line 4, column 17: the file has more than 1000 values after expanding aliases" },
      { problem: "line 1, column 8: this alias refers to a value that contains it" },
      { problem: "line 1, column 5: the merge key << requires a mapping, or an alias of one" },
    ]);
  });

  test("lists the keys of a mapping in source order", () => {
    const yaml = large("a: {b: 1, 10: 1, 2: 1}\n");
    assert.deepEqual("value" in yaml && yaml.namesAt(["a"]), ["b", "10", "2"]);
  });
});

test("readYaml() accepts a list after byte order marks", () => {
  for (const marks of ["\ufeff", "\ufeff\ufeff"])
    assert.deepEqual(valueIn(`${marks}- a: x\n  b: y\n`), [{ a: "x", b: "y" }]);
});
