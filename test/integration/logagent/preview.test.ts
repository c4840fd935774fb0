import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { appendFileSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, suite, test } from "node:test";
import { binOf } from "../../support/process.ts";

const BIN = binOf("logagent");
let folder: string;

before(() => {
  folder = mkdtempSync(join(tmpdir(), "logagent-preview-"));
  writeFileSync(join(folder, "a.log"), "one\r\ntwo\n\nunfinished");
  writeFileSync(join(folder, "b.log"), `${"x".repeat(3000)}\n`);
});
after(() => rmSync(folder, { recursive: true, force: true }));

interface Ended {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs `logagent preview` in the folder. `onOutput` gets all of stdout so far. */
function preview(
  args: readonly string[],
  onOutput?: (stdout: string, kill: () => void) => void,
): Promise<Ended> {
  const child = spawn(process.execPath, [BIN, "preview", ...args], { cwd: folder });
  let stdout = "";
  let stderr = "";
  child.stdout.setEncoding("latin1").on("data", (text: string) => {
    stdout += text;
    onOutput?.(stdout, () => child.kill("SIGKILL"));
  });
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    stderr += text;
  });
  return new Promise((resolve) => child.on("close", (code) => resolve({ code, stdout, stderr })));
}

suite("logagent preview", () => {
  test("treats the argument syslog as a file name if that file exists", async () => {
    writeFileSync(join(folder, "syslog"), "a line\n");
    assert.equal((await preview(["syslog"])).stdout, "a line\n");
    rmSync(join(folder, "syslog"));
  });

  test("prints what a task would ship, and reports what an agent would hold back", async () => {
    const { code, stdout, stderr } = await preview(["a.log"]);
    assert.equal(stdout, "one\ntwo\n\n");
    assert.equal(
      stderr,
      `${folder}/a.log: the last line (10 bytes) may be incomplete, so the agent would wait for the rest\nunfinished\n3 records printed\n`,
    );
    assert.equal(code, 0);
  });

  test("--offsets prints path and offset of each line", async () => {
    const { stdout } = await preview(["a.log", "--offsets"]);
    const path = `${folder}/a.log`;
    assert.equal(stdout, `${path}:0\tone\n${path}:5\ttwo\n${path}:9\t\n`);
  });

  test("--max-line-bytes splits long lines, and reports it", async () => {
    const { stdout, stderr } = await preview(["*.log", "--max-line-bytes", "1024"]);
    const parts = stdout.split("\n").filter((line) => line.startsWith("x"));
    assert.deepEqual(
      parts.map((part) => part.length),
      [1024, 1024, 952],
    );
    assert.match(stderr, /2 splits in lines longer than 1024 bytes\n/);
  });

  test("--entry applies the rules of an entry", async () => {
    const rules = { redact: [{ pattern: "o" }], exclude: ["^$"] };
    const { stdout, stderr } = await preview(["a.log", "--entry", JSON.stringify(rules)]);
    assert.equal(stdout, "***ne\ntw***\n");
    assert.match(stderr, /1 record dropped by filters\nredact rule 0: 2 matches\n2 records printed\n/);
  });

  test("prints a container's record that is followed by a pending one on its other stream", async () => {
    const path = join(folder, "container.txt");
    const row = (log: string, stream: string) =>
      `${JSON.stringify({ log, stream, time: "2026-12-18T10:00:01Z" })}\n`;
    writeFileSync(
      path,
      row("a long line, ", "stdout") + row("its end\n", "stdout") + row("java.lang.Error\n", "stderr"),
    );
    const entry = JSON.stringify({ container: "auto", multiline: { preset: "java" } });
    const { stdout, stderr } = await preview([path, "--entry", entry]);
    rmSync(path);
    assert.equal(stdout, "a long line, its end\n");
    assert.match(stderr, /java\.lang\.Error\n1 record printed\n$/);
  });

  test("prints a possibly incomplete last multiline record on stderr", async () => {
    const trace = "2026-12-20 ERROR failed\njava.lang.RuntimeException: x\n\tat A.b(A.java:1)\n";
    const path = join(folder, "trace.txt");
    writeFileSync(path, trace);
    const entry = JSON.stringify({ multiline: { preset: "java" }, format: "json" });
    const { stdout, stderr } = await preview([path, "--entry", entry]);
    rmSync(path);
    assert.equal(stdout, "");
    const [, record = ""] = stderr.split("\n");
    assert.equal(JSON.parse(record).line, trace.trimEnd());
    assert.match(
      stderr,
      /the last record \(72 bytes\) may be incomplete, so the agent would wait for the rest\n/,
    );
  });

  for (const [json, problem] of [
    ["{", /--entry is not valid JSON at line 1, column 2: /],
    ["[]", /--entry is a list, expected an object/],
    ['{"encoding":"x"}', /field "encoding" is "x", expected a supported encoding/],
    [
      '{"include":["("]}',
      /field "include\[0\]" is "\(", expected a valid regular expression: missing closing \)/,
    ],
  ] as const) {
    test(`refuses --entry ${json}`, async () => {
      const { code, stderr } = await preview(["a.log", "--entry", json]);
      assert.match(stderr, problem);
      assert.equal(code, 1);
    });
  }

  test("--lines stops early", async () => {
    assert.equal((await preview(["a.log", "--lines", "1"])).stdout, "one\n");
  });

  test("--follow continues when the file grows", async () => {
    const path = join(folder, "c.txt");
    writeFileSync(path, "first\n");
    const { stdout } = await preview([path, "--follow"], (out, kill) => {
      if (out === "first\n") appendFileSync(path, "second\n");
      if (out.includes("second")) kill();
    });
    assert.equal(stdout, "first\nsecond\n");
  });

  test("writes no files", () => {
    assert.deepEqual(readdirSync(folder).sort(), ["a.log", "b.log", "c.txt"]);
  });

  test("--explain shows each stage, and where a line stops matching", async () => {
    writeFileSync(join(folder, "c.out"), "200 /ok key=abc\n503 /down\n200 /healthz\n404x/bad\n");
    const entry = {
      exclude: ["healthz"],
      redact: [{ pattern: "abc" }],
      parse: { grok: "^%{INT:status:int} %{GREEDYDATA:uri}" },
      routes: [{ when: { status: { min: 500 } }, topic: "errors" }],
    };
    const { code, stdout, stderr } = await preview(["c.out", "--explain", "--entry", JSON.stringify(entry)]);
    rmSync(join(folder, "c.out"));
    const [ok = "", down = "", health = "", bad = ""] = stdout.split(`${folder}/c.out:`).slice(1);
    assert.match(ok, /^ {2}parse +status=200 uri="\/ok key=\*{3}"$/m);
    assert.match(down, /^ {2}route +topic errors /m);
    assert.match(health, /^ {2}filter +dropped.*exclude$/m);
    assert.doesNotMatch(health, /output/);
    assert.match(bad, /^ {2}parse +failed: .*"status".*character 4: x\/bad$/m);
    assert.match(bad, /^ {2}output +\{.*"line":"404x\/bad"/m);
    assert.equal(code, 0, stderr);
  });

  test("warns about a grok expression that can give another result than in Logstash", async () => {
    const entry = JSON.stringify({ parse: { grok: "(?>o)%{NOTSPACE:rest}" } });
    const { code, stderr } = await preview(["a.log", "--entry", entry]);
    assert.match(stderr, /^warning: field "parse.grok" has an atomic group/m);
    assert.equal(code, 0, stderr);
  });

  test("fails with a clear message when there is nothing to read", async () => {
    const { code, stderr } = await preview([`${folder}/none*.log`]);
    assert.equal(code, 1);
    assert.match(stderr, /Cannot preview .*none\*\.log: no readable file matches/);
    assert.match(
      (await preview([folder])).stderr,
      /it is a directory, expected a regular file \(to ship the files in it, use /,
    );
    assert.match(
      (await preview(["a.log", "--max-line-bytes", "3"])).stderr,
      /field "maxLineBytes" is 3, expected 1024 or more/,
    );
  });

  test("the help shows the default of --lines as all, not null", async () => {
    assert.match(
      (await preview(["--help"])).stdout,
      /--lines <count> +stop after this many records \(default: no limit\)/,
    );
  });

  test("exits with 2 on a usage error", async () => {
    const { code, stderr } = await preview(["a.log", "--lines", "none"]);
    assert.equal(code, 2);
    assert.match(stderr, /Expected a positive integer/);
  });
});
