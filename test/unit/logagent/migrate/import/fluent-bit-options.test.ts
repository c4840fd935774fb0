import assert from "node:assert/strict";
import { test } from "node:test";
import { fluentBit, KAFKA, recordOf, TAIL, whole } from "./convert-fixture.ts";

const lines = (...all: string[]) => all.map((line) => `  ${line}\n`).join("");
const filter = (name: string, ...rules: string[]) =>
  `[FILTER]\n${lines(`Name ${name}`, "Match *", ...rules)}`;

function sinkWith(properties: readonly string[], own = "") {
  const imported = fluentBit(TAIL + KAFKA + own + lines(...properties.map((one) => `rdkafka.${one}`)));
  whole(imported);
  return imported.agent.sink;
}

const OAUTH = ["security.protocol sasl_ssl", "sasl.mechanism OAUTHBEARER"];

test("importFluentBit() converts OAuth extensions, and skips the options of other mechanisms", () => {
  const own = [
    "method oidc",
    "client.id me",
    "token.endpoint.url https://idp.invalid/t",
    "extensions a=1,b=2",
  ];
  const { sasl } = sinkWith([
    ...OAUTH,
    "sasl.username other",
    ...own.map((one) => `sasl.oauthbearer.${one}`),
  ]);
  assert.partialDeepStrictEqual(sasl, { username: "me", extensions: ["a=1", "b=2"] });
});

test("importFluentBit() lets aws_msk_iam replace OAUTHBEARER", () => {
  assert.equal(sinkWith(OAUTH, lines("aws_msk_iam true")).sasl.mechanism, "aws-msk-iam");
});

test("importFluentBit() converts topic creation and the system's CAs, and skips Java's properties", () => {
  const sink = sinkWith([
    "allow.auto.create.topics false",
    "security.protocol ssl",
    "ssl.ca.location probe",
    "buffer.memory 1",
  ]);
  assert.deepEqual([sink.createTopics, sink.tls], [false, { enabled: true }]);
});

test("importFluentBit() skips an undefined parser, unless a file is missing or a filter needs its fields", () => {
  const input = TAIL + lines("Parser mine");
  assert.equal(whole(fluentBit(input + KAFKA))[0].parse, undefined);
  for (const section of ["[SERVICE]\n  Parsers_File gone.conf\n", filter("grep", "Regex a b")])
    assert.notDeepEqual(fluentBit(input + section + KAFKA).unsupported, []);
});

test("importFluentBit() skips the kubernetes filter for a tag without a pod", () => {
  const [entry] = whole(fluentBit(TAIL + filter("kubernetes", "Merge_Log On") + KAFKA));
  assert.deepEqual([entry.kubernetes, entry.parse], [undefined, undefined]);
});

test("importFluentBit() adds system information, and a default behind its own condition", () => {
  const filters =
    filter("sysinfo", "os_name_key os") + filter("modify", "Condition Key_does_not_exist a", "Add a x");
  const [entry] = whole(fluentBit(TAIL + lines("Parser json") + filters + KAFKA));
  assert.partialDeepStrictEqual(recordOf(entry, { b: 1 }), { os: "linux", a: "x" });
});

test("importFluentBit() joins lines after one of several start rules", () => {
  const rules = ['"start_state" "/^a/"', '"start_state" "/^b/"', '"more" "/^ /"'].map(
    (one) => `rule ${one} "more"`,
  );
  const parser = `[MULTILINE_PARSER]\n${lines("name m", "type regex", ...rules)}`;
  assert.deepEqual(whole(fluentBit(TAIL + lines("multiline.parser m") + parser + KAFKA))[0].multiline, {
    continuation: "(?:^ )",
  });
});

test("importFluentBit() lets the `*` of Exclude_Path match a slash", () => {
  const excluded = (path: string, pattern: string) =>
    whole(fluentBit(TAIL.replace("/var/log/a.log", path) + lines(`Exclude_Path ${pattern}`) + KAFKA))[0]
      .excludePaths;
  assert.deepEqual(excluded("/l/*/*.log", "*debug*"), ["/**/*debug*", "/**/*debug*/**/*"]);
  assert.deepEqual(excluded("/l/*.log", "*debug*"), ["/**/*debug*"]);
  assert.deepEqual(excluded("/l/a/*", "/l/*.gz"), ["/l/*.gz", "/l/*/**/*.gz"]);
  // The name of a directory matches no file.
  assert.equal(excluded("/l/*/*.log", "/l/a"), undefined);
});

test("importFluentBit() reports the differences that depend on the lines or files", () => {
  const json = TAIL + lines("Parser json");
  for (const [config, expected] of [
    [json + filter("record_modifier", "Remove_key password"), /^differs .*remove_key: .*same case/m],
    [json + filter("record_modifier", "Allowlist_key a"), /^differs .*allowlist_key: .*no field left/m],
    [json + filter("record_modifier", "Remove_key a.b"), /^differs .*remove_key: .*nested field/m],
    [json + filter("modify", "Rename a.b c"), /^differs .*rename: .*nested field/m],
    [json + filter("modify", "Remove log"), /^differs .*remove: .*keeps its text/m],
    [TAIL + filter("grep", "Regex log \\bERROR"), /^differs .*regex: .*ASCII/m],
    [
      TAIL + lines("Path_Key file") + filter("parser", "Key_Name log", "Parser json"),
      /^differs .*key_name: .*also loses file/m,
    ],
    [TAIL + lines("Parser logfmt"), /^differs .*parser: .*empty string/m],
    [TAIL + lines("Ignore_Older 1d"), /^differs .*ignore_older: .*earlier lines/m],
  ] as const)
    assert.match(fluentBit(config + KAFKA).everything, expected);
});

test("importFluentBit() converts a Remove_key pattern beside merged JSON only if it names the metadata", () => {
  const unsupported = (pattern: string) =>
    fluentBit(
      TAIL.replace("a.log", "containers/*.log") +
        lines("Tag kube.*", "multiline.parser cri") +
        filter("kubernetes", "Merge_Log On") +
        filter("record_modifier", `Remove_key ${pattern}`) +
        KAFKA,
    ).unsupported;
  assert.deepEqual(unsupported("kubernetes.container*"), []);
  assert.ok(unsupported("user.*").includes("filter.1.remove_key"));
});

test("importFluentBit() skips the options that have no effect, and refuses them where they have one", () => {
  const newFiles = "Read_Newly_Discovered_Files_From_Head Off";
  const input = lines("Routable On", "Windows.Path_Encoding utf-8", "Read_from_Head On", newFiles);
  const output = lines("Gelf_Host_Key host", "Schema_Id 1");
  assert.deepEqual(whole(fluentBit(TAIL + input + filter("throttle") + KAFKA + output))[0].rateLimit, {
    linesPerSecond: 1,
  });
  for (const option of [newFiles, "Routable Off", "Exit_On_Eof On"])
    assert.notDeepEqual(fluentBit(TAIL + lines(option) + KAFKA).unsupported, []);
  assert.ok(fluentBit(TAIL + KAFKA + lines("Threaded On")).differs.includes("output.0.threaded"));
});

test("importFluentBit() converts a Path of gzip files", () => {
  assert.equal(whole(fluentBit(TAIL.replace("a.log", "*.gz") + KAFKA))[0].archives, true);
});

test("importFluentBit() excludes by a relative pattern, by `**`, and by many wildcards", () => {
  const excluding = (path: string, pattern: string) =>
    fluentBit(`[INPUT]\n  Name tail\n  Path ${path}\n  Exclude_Path ${pattern}\n${KAFKA}`);
  const [relative] = whole(excluding("logs/*.log", "logs/secret.log"));
  assert.deepEqual(relative.excludePaths, [relative.path.replace("*", "secret")]);
  assert.deepEqual(whole(excluding("/l/*/*.log", "/l/**.log"))[0].excludePaths, [
    "/l/*.log",
    "/l/*/**/*.log",
  ]);
  const many = excluding("/l/*/*/*/*/*/*/*/*.log", "/l/*_*_*_*_*_*_*.log");
  assert.deepEqual(whole(many)[0].excludePaths, ["/l/*_*_*_*_*_*_*.log"]);
  assert.deepEqual(many.differs, ["input.0.exclude_path"]);
});
