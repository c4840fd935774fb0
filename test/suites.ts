import PQueue from "p-queue";
import { ensureChromium } from "./support/deps/chromium.js";
import { ensureH2spec } from "./support/deps/h2spec.ts";
import { ensureJournalTools } from "./support/deps/journal-tools.js";
import { ensureKustomize } from "./support/deps/kustomize.ts";
import {
  ensureEtcd,
  ensureKafka,
  ensureLogrotate,
  ensureOldestKafka,
  ensureRaftScripts,
} from "./support/deps/programs.js";
import { etcdMixin, promtoolProgram } from "./support/etcd/monitoring.ts";
import { oldEtcdProgram } from "./support/etcd/old-etcd.ts";
import type { Tool } from "./support/runner/tools.ts";

/** A suite is a folder of test/. A test belongs to the lightest suite that has all it needs. */
export interface Suite {
  /** What must be installed. It is checked before the first test starts. */
  readonly tools: readonly Tool[];
  /** Downloads that are slow, or that several test files share. Each is cached in .cache/. */
  readonly downloads: readonly (() => Promise<unknown>)[];
  /**
   * The files that `npm test` runs, as globs without `.test.ts`. It leaves out their tests that have `[slow]` in the
   * title. CI runs those tests and all other files afterwards.
   */
  readonly quick?: readonly string[];
  /** Whether to start the Kafka broker that `sharedKafka()` returns. */
  readonly hasSharedKafka?: true;
  /** Programs that run one at a time after the `*.test.ts` files. */
  readonly programs?: readonly string[];
}

const ensureBroker = async () => process.env.KAFKA_BROKERS || ensureKafka();

/** One Go build uses all cores, and concurrent ones would each compile the standard library. */
const goBuilds = new PQueue({ concurrency: 1 });
const builtWithGo = (ensure: () => Promise<unknown>) => () => goBuilds.add(() => ensure());

/** Debian has no packages of these programs, so the user supplies them. */
const hasOtherShipper = ["FILEBEAT", "FLUENT_BIT", "VECTOR"].some((variable) => process.env[variable]);

const ONLY_NPM: Suite = { tools: [], downloads: [] };

/** In the order in which their files start: the slow ones first, so that no core idles at the end. */
export const SUITES = {
  simulation: {
    ...ONLY_NPM,
    quick: [
      "file-input/seeds",
      "file-input/races/races",
      "fleet/identities/fleet",
      "fleet/rollouts/rollouts",
      "fuzz/{wal,protobuf}",
      "pod-metadata/outages",
      "raft/sim",
      "take-over/seeds",
      "transactions/transactions",
    ],
  },
  packaging: {
    tools: ["git clone", "go", "java", "mvn", "python3", "apt-get", "ip", "namespaces", "subuid"],
    downloads: [ensureKafka, builtWithGo(ensureKustomize), promtoolProgram],
  },
  e2e: {
    tools: ["java", "mvn", "go", "cc", "python3", "openssl", "apt-get", "ip", "namespaces", "machine ID"],
    downloads: [
      builtWithGo(ensureEtcd),
      ensureBroker,
      ensureOldestKafka,
      ensureLogrotate,
      ensureJournalTools,
      ensureChromium,
      promtoolProgram,
    ],
    hasSharedKafka: true,
  },
  compat: {
    tools: ["go", "java", "mvn", "python3", "cc", "openssl", "apt-get", "git history", "machine ID"],
    downloads: [
      builtWithGo(ensureEtcd),
      builtWithGo(ensureH2spec),
      builtWithGo(etcdMixin),
      () => oldEtcdProgram("etcd"),
      ensureBroker,
      ensureRaftScripts,
      ensureJournalTools,
      promtoolProgram,
    ],
  },
  system: {
    tools: ["python3", "cc", "openssl", "script", "apt-get", "ip", "namespaces", "machine ID"],
    downloads: [ensureJournalTools],
  },
  unit: { ...ONLY_NPM, quick: ["**/*"] },
  integration: { ...ONLY_NPM, quick: ["main-job", "logagent/store-offline", "upgrade/version"] },
  interop: {
    tools: ["java", "mvn", "go", "cargo", "python3", "openssl", "apt-get", "git history"],
    downloads: [],
    programs: [
      "test/interop/consumers/run.ts",
      "test/interop/etcd-clients/run.ts",
      "test/interop/kerberos/run.ts",
      "test/interop/syslog-senders/run.ts",
      "test/interop/logging-libraries/run.ts",
      "test/interop/verify/run.ts",
      "test/interop/demo-in-browser.ts",
      ...(hasOtherShipper ? ["test/interop/import/run.ts", "test/interop/take-over/run.ts"] : []),
    ],
  },
  install: {
    tools: [
      "root",
      "java",
      "mvn",
      "go",
      "apt-get",
      "ip",
      "pgrep",
      "setfacl",
      "git history",
      "podman",
      "helm",
      "syft",
      "gpg",
      "rpmsign",
      "binfmt namespaces",
    ],
    downloads: [],
    programs: [
      "test/install/packages/run.ts",
      "test/install/doctor-fixes/run.ts",
      "test/install/release/run.ts",
    ],
  },
  kubernetes: {
    tools: [
      "root",
      "cgroup v1",
      "java",
      "mvn",
      "openssl",
      "ip",
      "pgrep",
      "podman",
      "containerd",
      "runc",
      "CNI plugins",
      "debootstrap",
      "busybox",
      "kcat",
      "Kubernetes",
    ],
    downloads: [ensureKafka],
    programs: ["test/kubernetes/run.ts"],
  },
} as const satisfies Record<string, Suite>;
