import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { socketAddressText } from "../../../../base/net/address.ts";
import { parseGoDuration } from "../../../../conf/schema/go-parse.ts";
import { KNOWN_FLAGS, UsageError } from "../../../../conf/store/command-line.ts";
import { FLAGS_WITHOUT_EFFECT } from "../../../../conf/store/etcd-flags.ts";
import { storeFlagsSchema } from "../../../../conf/store/flags.ts";
import { loadStoreConfig } from "../../../../conf/store/load.ts";

function load(argv: readonly string[], environment: Record<string, string> = {}) {
  const command = loadStoreConfig(argv, environment);
  assert.equal(command.kind, "run");
  return command.kind === "run" ? command : assert.fail();
}

function settings(argv: readonly string[], environment: Record<string, string> = {}) {
  return load(argv, environment).settings;
}

function refusal(argv: readonly string[], environment: Record<string, string> = {}): string {
  try {
    loadStoreConfig(argv, environment);
  } catch (error) {
    assert.ok(error instanceof UsageError, String(error));
    return error.message;
  }
  return assert.fail(`accepted ${argv.join(" ")}`);
}

function withFile(content: string, use: (path: string) => void): void {
  const folder = mkdtempSync(join(tmpdir(), "store-config-"));
  try {
    const path = join(folder, "etcd.yaml");
    writeFileSync(path, content);
    use(path);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

test("loadStoreConfig() uses etcd's defaults", () => {
  const { name, dataFolder, clientAddresses, advertiseClientUrls, autoCompaction, flags } = settings([]);
  assert.equal(name, "default");
  assert.equal(dataFolder, "default.etcd");
  assert.deepEqual(clientAddresses, [
    {
      host: "127.0.0.1",
      port: 2379,
      isSecure: false,
      url: "http://localhost:2379",
      flag: "listen-client-urls",
    },
  ]);
  assert.deepEqual(advertiseClientUrls, ["http://localhost:2379"]);
  assert.deepEqual(autoCompaction, { kind: "off" });
  assert.equal(flags["max-request-bytes"], 1_572_864);
  assert.equal(flags["max-txn-ops"], 128);
  assert.equal(flags["heartbeat-interval"], 100);
  assert.equal(flags["election-timeout"], 1_000);
  assert.equal(flags["watch-progress-notify-interval"], 600_000);
});

test("loadStoreConfig() uses etcd's membership defaults, with a single-member initial cluster", () => {
  const { peerAddresses, advertisePeerUrls, initialCluster, clusterToken, mayBootstrap, flags } = settings([
    "--name=a",
  ]);
  assert.deepEqual(peerAddresses.map(socketAddressText), ["127.0.0.1:2380"]);
  assert.deepEqual(advertisePeerUrls, ["http://localhost:2380"]);
  assert.deepEqual([...initialCluster], [["a", ["http://localhost:2380"]]]);
  assert.deepEqual([clusterToken, mayBootstrap], ["etcd-cluster", true]);
  assert.deepEqual(
    [flags["strict-reconfig-check"], flags["snapshot-count"], flags["max-learners"]],
    [true, 10_000, 1],
  );
});

test("loadStoreConfig() parses --initial-cluster, grouping URLs by member name", () => {
  const text = "b=http://b:2,a=http://a:1,b= http://b:1,";
  for (const given of [
    settings([`--initial-cluster=${text}`]),
    settings([], { ETCD_INITIAL_CLUSTER: text }),
  ]) {
    assert.deepEqual(
      [...given.initialCluster],
      [
        ["b", ["http://b:1", "http://b:2"]],
        ["a", ["http://a:1"]],
      ],
    );
  }
  withFile(`initial-cluster: ${text}\nstrict-reconfig-check: false\nsnapshot-count: 0\n`, (path) => {
    const { initialCluster, flags } = settings(["--config-file", path]);
    assert.equal(initialCluster.size, 2);
    assert.deepEqual([flags["strict-reconfig-check"], flags["snapshot-count"]], [false, 10_000]);
  });
  assert.equal(settings(["--strict-reconfig-check=false"]).flags["strict-reconfig-check"], false);
  assert.equal(settings([], { ETCD_INITIAL_CLUSTER_STATE: "existing" }).mayBootstrap, false);
});

test("loadStoreConfig() parses flags as Go does: one or two dashes, = or the next argument, last one wins", () => {
  for (const argv of [
    ["--name=a"],
    ["-name=a"],
    ["--name", "a"],
    ["-name", "a"],
    ["--name=b", "-name", "a"],
  ]) {
    assert.equal(settings(argv).name, "a");
    assert.equal(settings(argv).dataFolder, "a.etcd");
  }
});

test("loadStoreConfig() prefers a flag to its variable, and a variable to the default", () => {
  const environment = { ETCD_NAME: "by-variable", ETCD_DATA_DIR: "/d" };
  assert.equal(settings(["--name=by-flag"], environment).name, "by-flag");
  assert.equal(settings(["--name=by-flag"], environment).dataFolder, "/d");
  assert.equal(settings([], { ETCD_NAME: "" }).name, "default");
});

test("loadStoreConfig() ignores flags and variables when given a config file, and warns about them", () => {
  withFile("name: by-file\nmax-txn-ops: 7\nelection-timeout: 2000\n", (path) => {
    for (const [argv, environment] of [
      [["--config-file", path, "--name=x"], { ETCD_DATA_DIR: "/d" }],
      [["--name=x"], { ETCD_CONFIG_FILE: path, ETCD_DATA_DIR: "/d" }],
    ] as const) {
      const { settings, warnings } = load(argv, environment);
      assert.equal(settings.name, "by-file");
      assert.equal(settings.dataFolder, "by-file.etcd");
      assert.equal(settings.flags["max-txn-ops"], 7);
      assert.deepEqual(warnings[0]?.names.toSorted(), ["--name", "ETCD_DATA_DIR"]);
    }
  });
});

test("loadStoreConfig() rejects an unknown config file key and suggests the nearest", () => {
  withFile("listen-clinet-urls: http://127.0.0.1:1\n", (path) => {
    assert.equal(
      refusal(["--config-file", path]),
      `Cannot use config file ${path}: unknown key "listen-clinet-urls", did you mean "listen-client-urls"?`,
    );
  });
});

test("loadStoreConfig() rejects a config file that is missing, not YAML or not a mapping", () => {
  assert.match(
    refusal(["--config-file=/does/not/exist"]),
    /^Cannot use config file \/does\/not\/exist: ENOENT/,
  );
  withFile("a: [", (path) => assert.match(refusal(["--config-file", path]), /^Cannot use config file .*: /));
  withFile("- a\n", (path) =>
    assert.match(refusal(["--config-file", path]), /it is not a mapping of keys to values$/),
  );
});

test("loadStoreConfig() rejects an unknown flag and suggests the nearest", () => {
  assert.equal(refusal(["--dta-dir=x"]), 'Unknown flag --dta-dir, did you mean "data-dir"?');
  assert.equal(
    refusal(["--qqqqqqqqqqqqqqqqqqqqqqqqqqqqq=x"]),
    "Unknown flag --qqqqqqqqqqqqqqqqqqqqqqqqqqqqq; see --help for the supported flags",
  );
  assert.equal(refusal(["serve"]), 'Invalid command line: "serve" is not a valid flag');
  assert.equal(refusal(["--name"]), "Flag --name requires a value");
});

test("loadStoreConfig() warns of unknown variables and of flags without effect", () => {
  const { warnings } = load(["--enable-pprof", "--snapshot-catchup-entries=5"], {
    ETCD_NMAE: "x",
    ETCD_LOGGER: "zap",
  });
  assert.deepEqual(
    warnings.map(({ names }) => names.toSorted()),
    [["ETCD_NMAE"], ["--enable-pprof", "--snapshot-catchup-entries", "ETCD_LOGGER"]],
  );
});

test("loadStoreConfig() accepts config keys of old etcd releases, unless they enable a removed feature", () => {
  withFile(
    "discovery:\ndiscovery-fallback: proxy\nproxy: 'off'\nproxy-dial-timeout: 1000\nenable-v2: false\n",
    (path) => {
      assert.equal(load(["--config-file", path]).warnings[0]?.names.length, 3);
    },
  );
  withFile("proxy: 'on'\n", (path) =>
    assert.match(refusal(["--config-file", path]), /the v2 proxy is not supported/),
  );
});

test("loadStoreConfig() reads both TLS sections of a config file", () => {
  const text =
    "listen-peer-urls: https://127.0.0.1:2380\nclient-transport-security:\n  cert-file:\npeer-transport-security:\n  cert-file: /c\n  key-file: /k\n  client-cert-auth: true\n  allowed-cn: [a, b]\n";
  withFile(text, (path) => {
    const { clientTls, peerTls } = settings(["--config-file", path]);
    assert.deepEqual(
      [clientTls, peerTls?.dialing?.key.path, peerTls?.requiresCertificate, peerTls?.allowedNames],
      [undefined, "/k", true, ["a", "b"]],
    );
  });
  withFile("peer-transport-security:\n  cert-flie: /c\n", (path) =>
    assert.match(
      refusal(["--config-file", path]),
      /unknown key "cert-flie" in "peer-transport-security", did you mean "cert-file"/,
    ),
  );
});

test("loadStoreConfig() rejects invalid or ineffective TLS flags", () => {
  const secure = [
    "--listen-client-urls=https://127.0.0.1:1",
    "--advertise-client-urls=https://a:1",
    "--auto-tls",
  ];
  const table = [
    [["--cert-file=/c"], "--cert-file requires --key-file"],
    [
      ["--client-crl-file=/r"],
      "--client-crl-file requires --trusted-ca-file, because certificates are not checked without it",
    ],
    [["--tls-min-version=TLS1.0"], 'Cannot use --tls-min-version "TLS1.0": expected TLS1.2 or TLS1.3'],
    [
      ["--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"],
      "min version (TLS1.3) is greater than max version (TLS1.2)",
    ],
    [
      ["--cipher-suites=HIGH"],
      'Cannot use --cipher-suites: "HIGH" is unknown, expected a name such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256',
    ],
  ] as const;
  for (const [flags, message] of table) assert.equal(refusal([...secure, ...flags]), message);
  assert.deepEqual(load(["--cert-file=/c", "--key-file=/k"]).warnings, [
    {
      message: "TLS flags are set, but these URLs do not use TLS because they start with http:// or unix://",
      names: ["http://localhost:2379"],
    },
  ]);
});

test("loadStoreConfig() rejects invalid values, naming the flag, the value and what was expected", () => {
  const table: readonly (readonly [argv: readonly string[], message: string])[] = [
    [["--max-txn-ops=many"], 'Cannot use --max-txn-ops "many": expected a whole number from 0 to 4294967295'],
    [
      ["--election-timeout=100"],
      "--election-timeout[100ms] should be at least as 5 times as --heartbeat-interval[100ms]",
    ],
    [
      ["--election-timeout=50001"],
      "--election-timeout[50001ms] is too long, and should be set less than 50000ms",
    ],
    [["--heartbeat-interval=0"], "--heartbeat-interval must be >0 (set to 0ms)"],
    [["--election-timeout=0"], "--election-timeout must be >0 (set to 0ms)"],
    [["--strict-reconfig-check=maybe"], 'Cannot use --strict-reconfig-check "maybe": expected true or false'],
    [
      ["--log-level=loud"],
      'Cannot use --log-level "loud": expected one of debug, info, warn, error, panic, fatal',
    ],
    [
      ["--watch-progress-notify-interval=5"],
      'Cannot use --watch-progress-notify-interval "5": expected a duration such as "10m", "1h30m" or "500ms"',
    ],
    [
      ["--auto-compaction-mode=daily"],
      'Cannot use --auto-compaction-mode "daily": expected one of periodic, revision',
    ],
    [
      ["--auto-compaction-retention=soon"],
      'Cannot use --auto-compaction-retention "soon": expected a duration such as "10m" or "1h", or a number of hours',
    ],
    [
      ["--auto-compaction-mode=revision", "--auto-compaction-retention=1h"],
      'Cannot use --auto-compaction-retention "1h": expected a number of revisions, because --auto-compaction-mode is "revision"',
    ],
    [
      ["--listen-client-urls=127.0.0.1:2379", "--advertise-client-urls=http://a:1"],
      'Cannot use --listen-client-urls "127.0.0.1:2379": expected a URL such as http://127.0.0.1:2379, not "127.0.0.1:2379"',
    ],
    [
      ["--listen-client-urls=http://127.0.0.1", "--advertise-client-urls=http://a:1"],
      'Cannot use --listen-client-urls "http://127.0.0.1": expected a URL with host and port, such as http://127.0.0.1:2379, not "http://127.0.0.1"',
    ],
    [
      ["--listen-client-urls=http://127.0.0.1:1/x", "--advertise-client-urls=http://a:1"],
      'Cannot use --listen-client-urls "http://127.0.0.1:1/x": expected a URL without a path, not "http://127.0.0.1:1/x"',
    ],
    [
      ["--listen-client-urls=https://127.0.0.1:1", "--advertise-client-urls=http://a:1"],
      "Cannot listen on https://127.0.0.1:1: TLS requires --cert-file and --key-file, or --auto-tls",
    ],
    [
      ["--listen-client-urls=http://example.com:1", "--advertise-client-urls=http://a:1"],
      'Cannot use --listen-client-urls http://example.com:1: expected an IP address to listen on, not the host name "example.com"',
    ],
    [
      ["--listen-client-urls=http://127.0.0.1:1"],
      "--advertise-client-urls is required when --listen-client-urls is set explicitly",
    ],
    [
      ["--initial-cluster=default"],
      "error setting up initial cluster: URL scheme must be http, https, unix, or unixs: ",
    ],
    [
      ["--initial-cluster=a=http://a"],
      'error setting up initial cluster: URL address does not have the form "host:port": http://a',
    ],
    [
      ["--initial-cluster=a=http://a:2380/x"],
      "error setting up initial cluster: URL must not contain a path: http://a:2380/x",
    ],
    [
      ["--listen-peer-urls=unix://"],
      "Cannot use --listen-peer-urls unix://: expected a path of 1 to 107 bytes, not 0",
    ],
    [
      ["--listen-peer-urls=http://example.com:1"],
      'Cannot use --listen-peer-urls http://example.com:1: expected an IP address to listen on, not the host name "example.com"',
    ],
    [["--version=maybe"], 'Cannot use --version "maybe": expected true or false'],
  ];
  for (const [argv, message] of table) assert.equal(refusal(argv), message);
});

test("loadStoreConfig() reads --auto-compaction-retention as etcd does", () => {
  const table: readonly (readonly [mode: string, retention: string, expected: unknown])[] = [
    ["periodic", "0", { kind: "off" }],
    ["periodic", "2", { kind: "periodic", retentionMs: 7_200_000 }],
    ["periodic", "10m", { kind: "periodic", retentionMs: 600_000 }],
    ["periodic", "1h30m", { kind: "periodic", retentionMs: 5_400_000 }],
    ["revision", "1000", { kind: "revision", retention: 1_000 }],
    ["revision", "0", { kind: "off" }],
  ];
  for (const [mode, retention, expected] of table) {
    const argv = [`--auto-compaction-mode=${mode}`, `--auto-compaction-retention=${retention}`];
    assert.deepEqual(settings(argv).autoCompaction, expected, `${mode} ${retention}`);
  }
});

test("loadStoreConfig() handles --version and --help before validating other flags", () => {
  assert.deepEqual(loadStoreConfig(["--version", "--max-txn-ops=x"], {}), { kind: "version" });
  const help = loadStoreConfig(["-h"], {});
  assert.equal(help.kind, "help");
  for (const name of Object.keys(storeFlagsSchema.shape)) {
    assert.ok(help.kind === "help" && help.text.includes(`--${name} '`), name);
  }
});

test("every flag belongs to exactly one class", () => {
  const classes = [Object.keys(storeFlagsSchema.shape), FLAGS_WITHOUT_EFFECT].flat();
  assert.equal(new Set(classes).size, classes.length);
  assert.equal(new Set(KNOWN_FLAGS).size, KNOWN_FLAGS.length);
});

test("parseGoDuration() reads what Go reads, and nothing else", () => {
  const table: readonly (readonly [text: string, ms: number | undefined])[] = [
    ["0", 0],
    ["1.5h", 5_400_000],
    ["2m3s4ms", 123_004],
    [".5s", 500],
    ["-1s", -1_000],
    ["1us", 0.001],
    ["", undefined],
    ["1", undefined],
    ["1d", undefined],
    ["1h 2m", undefined],
    [".s", undefined],
  ];
  for (const [text, ms] of table) assert.equal(parseGoDuration(text), ms, text);
});
