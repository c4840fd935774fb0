/** One release of the chart. Each test builds on the previous one, except in the concurrent suites. */
import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { namedBlocks } from "../install/packages/doc-blocks.ts";
import { eventually } from "../support/process.ts";
import { NODE_NAME, replaced, shell, Topic, WAIT } from "./node.ts";
import {
  AGENT_PODS,
  asOperator,
  CHART_PAGE,
  GROUP_CONFIG,
  GUIDE,
  inAgent,
  KUBECTL,
  logctlFunction,
  lossRecords,
  restore,
} from "./release.ts";
import {
  allLines,
  assertMetadata,
  create,
  logFolder,
  missingLines,
  NAMESPACE,
  numberOf,
  recordsOf,
  startWriter,
  type Workload,
} from "./workloads.ts";

const UPGRADE = "helm upgrade logagent deploy/helm/logagent --namespace logagent --reuse-values --wait";

const FLOOD_LINES = 15_000;
/** Writes about 100 KB per second. The node's kubelet checks every 3 s, rotates at 200 KiB, and keeps five files. */
const flood = (first: number) => `
  pad=$(repeat 100)
  for n in $(seq ${first} 500 ${first + FLOOD_LINES - 1}); do lines $n $((n + 499)) $pad; sleep 1; done`;

export function testChart(): void {
  const topic = new Topic();
  const shipped = new Map<Workload, number>();
  const allArrive = async (workload: Workload, count: number) => {
    const records = await allLines(topic, workload, count);
    assertMetadata(records, workload);
    shipped.set(workload, count);
    return records;
  };
  /** Runs `action` while a pod writes 20 lines per second. */
  const whileWriting = async (name: string, action: () => Promise<unknown>) => {
    const writer = await startWriter(topic, name);
    const agent = () => shell(`${KUBECTL} get ${AGENT_PODS} --output name`);
    const oldAgent = await agent();
    await action();
    await shell(`${KUBECTL} rollout status daemonset/logagent --timeout 3m`);
    assert.notEqual(await agent(), oldAgent);
    await allArrive(writer.workload, (await writer.finish()).length);
  };

  before(() => topic.open("kubernetes"));
  after(() => topic.close());

  test("the guide's commands install it, and list the node's agent", async () => {
    const { install } = namedBlocks(GUIDE, "Install", ["image", "install"]);
    await shell(install);
    const { agents } = namedBlocks(GUIDE, "Check the agents", ["agents"]);
    const report = await eventually(() => shell(agents), WAIT);
    assert.ok(report.includes(NODE_NAME), report);
    assert.match(report, /^ok +topics +kubernetes: /m);
  });

  suite("ships every line once, with its pod's metadata", { concurrency: true }, () => {
    test("lines above 16 KiB, on both streams", async () => {
      const script = `lines 1 1 $(repeat 16384); lines 2 2 $(repeat 40000) >&2; lines 3 3 $(repeat 100000); lines 4 4; idle`;
      const workload: Workload = { name: "long", kind: "Deployment", script };
      await create(workload);
      const records = await allArrive(workload, 4);
      assert.deepEqual(
        records.map(({ line, stream }) => [/x*$/.exec(line.split(" ")[4] ?? "")?.[0].length, stream]),
        [
          [16_384, "stdout"],
          [40_000, "stderr"],
          [100_000, "stdout"],
          [0, "stdout"],
        ],
      );
    });

    test("a crash loop", async () => {
      const script = `echo >>/state/runs; run=$(wc -l </state/runs)
        lines $((run * 100 - 99)) $((run * 100)); [ $run = 4 ] || exit 1; idle`;
      const workload: Workload = { name: "crash", kind: "Deployment", script };
      await create(workload);
      await allArrive(workload, 400);
    });

    test("a job that lives one second, and is deleted when it ends", async () => {
      const workload: Workload = { name: "job", kind: "Job", script: "lines 1 100; sleep 1; lines 101 200" };
      await create(workload);
      await allArrive(workload, 200);
      await shell("kubectl wait --for=delete pods --selector app=job --timeout 2m");
    });

    test("fast rotation by the kubelet", async () => {
      const workload: Workload = { name: "rotation", kind: "Deployment", script: `${flood(1)}; idle` };
      await create(workload);
      await allArrive(workload, FLOOD_LINES);
      assert.ok(!(await linesOnDisk(workload)).includes(1), "the kubelet has not deleted the first file");
    });

    test("a pod that is deleted right after its last line", async () => {
      const script = "trap 'lines 101 1000; exit' TERM; lines 1 100; idle";
      const workload: Workload = { name: "deleted", kind: "Pod", script };
      await create(workload);
      await allArrive(workload, 100);
      await shell("kubectl delete pod deleted");
      await allArrive(workload, 1000);
    });
  });

  test("the agents may list and watch pods, the controller may identify nodes, and the chart grants nothing else", async () => {
    const rules = async (account: string) =>
      new Set(
        (await shell(`kubectl auth can-i --list --as system:serviceaccount:logagent:${account}`))
          .replaceAll(/ +/g, " ")
          .split("\n"),
      );
    const granted = async (account: string) => [...(await rules(account)).difference(await rules("default"))];
    assert.deepEqual(await granted("logagent"), ["pods [] [] [list watch]"]);
    assert.deepEqual((await granted("logagent-controller")).sort(), [
      "namespaces [] [kube-system] [get]",
      "nodes [] [] [get list watch]",
      "tokenreviews.authentication.k8s.io [] [] [create]",
    ]);
  });

  test("a restart of the agent's pod loses and repeats no line", async () => {
    await whileWriting("restart", () => shell(`${KUBECTL} delete ${AGENT_PODS}`));
  });

  test("helm upgrade loses and repeats no line, and keeps the certificates", async () => {
    const certificates = () =>
      shell(
        `${KUBECTL} get secrets logagent-ca logagent-{store,agent,controller,operator}-tls --output jsonpath='{..data}' | sha256sum`,
      );
    const installed = await certificates();
    const entry = {
      path: "/var/log/pods/*/*/*.log",
      excludePaths: ["/var/log/pods/*_logagent-*/logagent/*", "/var/log/pods/*_logagent-*/own-data/*"],
      topic: "kubernetes",
      fields: { app: `$\{labels.app}` },
      kubernetes: { hints: true, annotations: ["team"], namespaceMetadata: {}, nodeMetadata: {} },
    };
    const values = {
      agent: { config: { shutdown: { drainMs: 15_000 } } },
      collectConfig: { entries: [entry] },
    };
    await whileWriting("upgrade", () => shell(`${UPGRADE} --values -`, JSON.stringify(values)));
    assert.equal(await certificates(), installed);
  });

  test("with the upgraded collect config, annotations join stack traces and exclude a pod", async () => {
    const excluded: Workload = {
      name: "excluded",
      kind: "Pod",
      script: "lines 1 10; idle",
      annotations: { "logagent/exclude": "true" },
    };
    await create(excluded);
    await shell("kubectl wait --for=condition=Ready pod/excluded --timeout 2m");
    const frames =
      "\tat a.B.c(B.java:1)\nCaused by: java.io.IOException: closed\n\tat d.E.f(E.java:2)\n\t... 3 more";
    const traces: Workload = {
      name: "traces",
      kind: "Deployment",
      script: `for n in $(seq 50); do lines $n $n failed; echo '${frames}'; done; idle`,
      annotations: { "logagent/multiline": "java", team: "shop", other: "not selected" },
    };
    await create(traces);
    for (const { line, app, kubernetes } of await allArrive(traces, 50)) {
      assert.ok(line.endsWith(` failed\n${frames}`), line);
      assert.deepEqual([app, kubernetes?.annotations], ["traces", { team: "shop" }]);
    }
    await allArrive(excluded, 0);
  });

  test("without access to the pods, new pods' lines wait, and an excluded pod's never leave", async () => {
    const script = "lines 1 10; idle";
    const secret: Workload = {
      name: "secret",
      kind: "Pod",
      script,
      annotations: { "logagent/exclude": "true" },
    };
    const waiting: Workload = { name: "waiting", kind: "Pod", script };
    const bindTo = (name: string) =>
      shell(`kubectl patch clusterrolebinding logagent.logagent --field-manager helm --type json \
        --patch '[{"op": "replace", "path": "/subjects/0/name", "value": "${name}"}]'`);
    await bindTo("nobody");
    await shell(`${KUBECTL} delete ${AGENT_PODS}`);
    await Promise.all([secret, waiting].map(create));
    await eventually(async () => {
      const status = await asOperator(`get /logagent/${NODE_NAME}/status`);
      assert.match(status, /and 1 more wait for the metadata/);
      assert.match(status, /lacks the RBAC permission to list and watch pods/);
    }, WAIT).finally(() => bindTo("logagent"));
    await allArrive(waiting, 10);
    await allArrive(secret, 0);
  });

  test("namespace and node metadata is absent until the chart grants access to it", async () => {
    assert.ok(topic.records.every(({ kubernetes }) => kubernetes?.namespaceUid === undefined));
    const workload: Workload = {
      name: "related",
      kind: "Pod",
      script: "for n in $(seq 600); do lines $n $n; sleep 1; done; idle",
    };
    await create(workload);
    await shell(`${UPGRADE} --set rbac.namespaces=true,rbac.nodes=true`);
    await shell(`kubectl label namespace/${NAMESPACE} node/${NODE_NAME} example.com/tier=gold`);
    const labels = { "example.com/tier": "gold" };
    await eventually(
      () =>
        assert.partialDeepStrictEqual(recordsOf(topic, workload).at(-1)?.kubernetes, {
          namespaceLabels: labels,
          nodeLabels: labels,
          nodeHostname: NODE_NAME,
        }),
      WAIT,
    );
    await shell("kubectl delete pod related --now");
  });

  test("so far, there is no loss record, and no agent has shipped its own log", async () => {
    assert.deepEqual(await lossRecords(), []);
    const own = topic.records.filter(({ kubernetes }) =>
      ["logagent", "own-data"].includes(String(kubernetes?.container)),
    );
    assert.deepEqual(own, []);
  });

  test("files that the kubelet deletes while no agent runs get a loss record", async () => {
    const script = `lines 1 100; until [ -e /state/go ]; do sleep 1; done; ${flood(101)}; touch /state/done; idle`;
    const rotated: Workload = { name: "overrun", kind: "Pod", script };
    const deleted: Workload = {
      name: "gone",
      kind: "Pod",
      script: "trap 'lines 101 200; exit' TERM; lines 1 100; idle",
    };
    await Promise.all(
      [rotated, deleted].map((workload) => create(workload).then(() => allLines(topic, workload, 100))),
    );

    const select = (value: string) =>
      shell(
        `${KUBECTL} patch daemonset/logagent --patch '{"spec":{"template":{"spec":{"nodeSelector":{"stopped":${value}}}}}}'`,
      );
    await select('"true"');
    await shell(`${KUBECTL} wait --for=delete ${AGENT_PODS} --timeout 2m`);
    await shell("kubectl delete pod gone");
    await shell(
      "kubectl exec overrun -- sh -c 'touch /state/go; until [ -e /state/done ]; do sleep 1; done'",
    );
    await eventually(() => shell(`! ls -d ${logFolder(deleted)}`), WAIT);
    await select("null");

    await eventually(async () => {
      const missing = new Set(missingLines(recordsOf(topic, rotated), 100 + FLOOD_LINES));
      assert.ok(missing.has(101), "the kubelet has deleted no unshipped line");
      assert.deepEqual((await linesOnDisk(rotated)).filter((number) => missing.has(number)).slice(0, 20), []);
      const losses = await lossRecords();
      for (const { name } of [rotated, deleted])
        assert.ok(
          losses.some(({ path }) => path.includes(`_${name}_`)),
          `no loss record for ${name} in ${JSON.stringify(losses)}`,
        );
    }, WAIT);
    const records = recordsOf(topic, rotated);
    assertMetadata(records, rotated);
    assert.equal(new Set(records.map(numberOf)).size, records.length, "duplicate lines");
  });

  test("the later restarts have repeated no line of the earlier tests", async () => {
    for (const [workload, count] of shipped) await allLines(topic, workload, count);
  });

  test("the guide's commands renew the certificates with the same CA", async () => {
    const field = (key: string) =>
      shell(`${KUBECTL} get secret logagent-store-tls --output jsonpath='{.data.${key}\\.crt}'`);
    const [ca, certificate] = [await field("ca"), await field("tls")];
    await shell(namedBlocks(CHART_PAGE, "Certificates", ["renew"]).renew);
    assert.equal(await field("ca"), ca);
    assert.notEqual(await field("tls"), certificate);
  });

  test("the guide's commands replace a store member that lost its volume", async () => {
    const { replace } = namedBlocks(CHART_PAGE, "Replace a store member", ["replace"]);
    const id = "$(logctl member list | grep logagent-store-2 | cut -d, -f1)";
    await shell(`${logctlFunction()}\n${replaced(replace, { "remove ID": `remove ${id}` })}`);
    await eventually(async () => {
      assert.match(await shell(`${logctlFunction()}\nlogctl member list`), /, started, logagent-store-2,/);
    }, WAIT);
    await shell(`${KUBECTL} rollout status statefulset/logagent-store --timeout 3m`);
  });

  test("after the guide's backup and restore, a newer redaction rule stays in force", async () => {
    const { backup } = namedBlocks(CHART_PAGE, "Back up the store", ["backup"]);
    await shell(`cd /run; ${logctlFunction()}\n${backup} test -s backup.db`);
    const entry = {
      path: "/var/log/pods/default_restored*/*/*.log",
      topic: "kubernetes",
      format: "json",
      redact: [{ fields: ["password"] }],
    };
    await shell(`${UPGRADE} --set-json 'collectConfig.entries=${JSON.stringify([entry])}'`);
    await eventually(
      async () => assert.match(await inAgent("cat /var/lib/logagent/last-good.json"), /redact/),
      WAIT,
    );
    const script = "while :; do lines 1 1 password=hunter2; sleep 0.2; done";
    const workload: Workload = { name: "restored", kind: "Deployment", script };
    await create(workload);
    await restore("/run/backup.db");
    await eventually(async () => {
      const { config, flags } = JSON.parse(
        await asOperator(`get --print-value-only /logagent/${NODE_NAME}/status`),
      );
      assert.ok(config.applied > 1e9 && !flags.includes("config-went-back"));
    }, WAIT);
    assert.match(await asOperator(`get ${GROUP_CONFIG}`), /redact/);
    await shell("kubectl delete deployment restored");
    const passwords = recordsOf(topic, workload).map(({ line }) => line.split("password=")[1]);
    assert.deepEqual(new Set(passwords), new Set(["***"]));
  });

  test("the guide's commands uninstall the release", async () => {
    await shell(namedBlocks(GUIDE, "Uninstall", ["uninstall"]).uninstall);
    assert.doesNotMatch(
      await shell("kubectl get clusterroles,clusterrolebindings,priorityclasses --output name"),
      /logagent/,
    );
  });
}

/** The numbers of the workload's lines that are still in its log files, including the compressed ones. */
async function linesOnDisk(workload: Workload): Promise<number[]> {
  const text = await eventually(() => shell(`zcat --force ${logFolder(workload)}/* | cut -d' ' -f7`));
  return text.trim().split("\n").map(Number);
}
