import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { after, before, test } from "node:test";
import { connect } from "node:tls";
import { eventually, temporaryFolder } from "../../support/process.ts";
import { read } from "../deploy/deployed-files.ts";
import { assertConfined, type Harness, STOPPED, shipped, succeeds, untilProbeMatches } from "./checks.ts";
import { LONG_WAIT } from "./container.ts";
import { Kubelet, NODE_NAME, type Pod } from "./kubelet.ts";
import { KUBERNETES, type Resource, render, renderSecrets, renderWith, resourcesIn } from "./manifests.ts";
import { PodLog } from "./pod-log.ts";

/** One scenario: each test builds on the previous one. */
export function testPods(harness: () => Harness): void {
  const certificates = temporaryFolder("certificates");
  const members: Pod[] = [];
  const member = (number: number) => members[number] ?? assert.fail(`no member ${number}`);
  const logctl = (args: readonly string[], stdin = "") => succeeds(member(0), ["logctl", ...args], stdin);
  const startMember = async (number: number, options = {}) => {
    members[number] = await kubelet.startPod("StatefulSet/logstore", `logstore-${number}`, options);
  };
  const startAgent = async (name: string) => {
    agent = await kubelet.startPod("DaemonSet/logagent", name);
    await untilProbeMatches(agent, "startupProbe", /^200/);
  };
  const written: string[] = [];
  const write = (line: string) => {
    web.write(line);
    written.push(line);
  };
  /** Asserts that exactly the written lines arrive, once each and in order. */
  const allArrive = async () => {
    const records = await shipped("kubernetes", written.length);
    assert.deepEqual(
      records.map(({ line }) => line),
      written,
    );
    return records;
  };
  let manifests: readonly Resource[];
  let kubelet: Kubelet;
  let agent: Pod;
  let web: PodLog;

  before(async () => {
    manifests = resourcesIn(await render(KUBERNETES));
    kubelet = new Kubelet(harness().image, harness().network);
    kubelet.apply([...manifests, ...resourcesIn(await renderSecrets(certificates))]);
    web = new PodLog(kubelet.nodeRoot, { namespace: "shop", pod: "web-7d9f-x2", container: "nginx" });
  });
  after(() => Promise.all([agent, ...members].map((pod) => pod.end("SIGKILL"))));

  test("a single member is live but not ready, and three members become ready", async () => {
    assert.equal(manifests.find(({ kind }) => kind === "StatefulSet")?.spec?.replicas, 3);
    await startMember(0);
    await untilProbeMatches(member(0), "startupProbe", /^200/);
    await untilProbeMatches(member(0), "livenessProbe", /^200/);
    await untilProbeMatches(member(0), "readinessProbe", /^503/);
    for (const number of [1, 2]) await startMember(number);
    for (const pod of members) await untilProbeMatches(pod, "readinessProbe", /^200/);
    assertConfined(member(0), 65532);
  });

  test("the default collect config ships a pod's lines with its metadata, but not the agent's own", async () => {
    write("first");
    new PodLog(kubelet.nodeRoot, {
      namespace: "logagent",
      pod: "logagent-aaaaa",
      container: "logagent",
    }).write("own");
    await startAgent("logagent-aaaaa");
    await logctl(["put", "/logagent/groups/kubernetes/collect_config"], read("deploy/kubernetes/pods.json"));
    const [{ ip, host, namespace, pod, container, stream } = {}] = await allArrive();
    assert.deepEqual(
      [ip, host, namespace, pod, container, stream],
      [NODE_NAME, NODE_NAME, "shop", "web-7d9f-x2", "nginx", "stdout"],
    );
    for (const probe of ["livenessProbe", "readinessProbe"] as const)
      await untilProbeMatches(agent, probe, /^200/);
    assert.ok((await logctl(["agents"])).includes(NODE_NAME));
    assertConfined(agent, 65532);
    for (const one of [agent, ...members]) assert.doesNotMatch(one.output(), /unknown|EROFS|EACCES/);
  });

  test("a replacement agent resumes across rotations, and follows a container restart", async () => {
    web.rotate();
    write("after a rotation");
    await allArrive();
    assert.deepEqual(await agent.end("SIGTERM"), STOPPED);
    for (const line of ["compressed", "compressed too", "rotated"]) {
      write(line);
      web.rotate();
    }
    write("live");
    await startAgent("logagent-bbbbb");
    await allArrive();
    web.restart();
    write("next container");
    await allArrive();
  });

  test("without a quorum, the liveness probe still passes and lines are still shipped", async () => {
    assert.deepEqual(await member(1).end("SIGTERM"), STOPPED);
    await member(2).end("SIGKILL");
    await untilProbeMatches(member(0), "readinessProbe", /^503/);
    await untilProbeMatches(member(0), "livenessProbe", /^200/);
    await untilProbeMatches(agent, "readinessProbe", /^200/);
    write("no quorum");
    await allArrive();
  });

  test("members rejoin with their volumes at new addresses, even before DNS is updated", async () => {
    await startMember(1, { isNameLate: true });
    await untilProbeMatches(member(0), "readinessProbe", /^200/);
    harness().network.publish("logstore-1.logstore", member(1).address);
    await startMember(2);
    for (const pod of members) await untilProbeMatches(pod, "readinessProbe", /^200/);
  });

  test("a member that lost its volume can be replaced as documented", async () => {
    const [, id = ""] = /^(\w+), started, logstore-2,/m.exec(await logctl(["member", "list"])) ?? [];
    await member(2).end("SIGKILL");
    kubelet.deleteClaim("data-logstore-2");
    kubelet.apply([{ kind: "ConfigMap", metadata: { name: "logstore-join" }, data: { state: "existing" } }]);
    // The kubelet keeps restarting the pod, including between the commands.
    const isRefused = async (reason: RegExp) => {
      await startMember(2);
      assert.equal((await member(2).end()).code, 1);
      assert.match(member(2).output(), reason);
    };
    await isRefused(/has already been bootstrapped/);
    const slowly = { ...LONG_WAIT, intervalMs: 2_000 };
    await eventually(() => logctl(["member", "remove", id]), slowly);
    await isRefused(/member count is unequal/);
    await eventually(
      () => logctl(["member", "add", "logstore-2", "--peer-urls=https://logstore-2.logstore:2380"]),
      slowly,
    );
    await startMember(2);
    await untilProbeMatches(member(2), "readinessProbe", /^200/);
  });

  test("a renewed Secret takes effect without a restart", async () => {
    const file = path.join(certificates, "members/logstore.pem");
    fs.rmSync(file);
    kubelet.apply(resourcesIn(await renderSecrets(certificates)));
    const pem = (name: string) => fs.readFileSync(path.join(certificates, name));
    const identity = { ca: pem("ca.pem"), cert: pem("root.pem"), key: pem("root.key") };
    const socket = connect({
      host: member(0).address,
      port: 2379,
      servername: "logstore-0.logstore",
      ...identity,
    });
    await once(socket, "secureConnect");
    const { serialNumber } = socket.getPeerCertificate();
    socket.destroy();
    assert.equal(serialNumber, new X509Certificate(fs.readFileSync(file)).serialNumber);
  });

  test("with root-reader, the agent also reads CRI-O's logs, and resumes from the same data", async () => {
    const names = { namespace: "bank", pod: "api-0", container: "api" };
    new PodLog(kubelet.nodeRoot, names, "conmon").write("only for root");
    await eventually(async () => {
      const tasks = await (await fetch(`http://${agent.address}:2381/tasks`)).text();
      assert.match(tasks, /bank_api-0_.*(EACCES|ermission)/);
    }, LONG_WAIT);
    assert.deepEqual(await agent.end("SIGTERM"), STOPPED);
    kubelet.apply(resourcesIn(await renderWith("root-reader")));
    await startAgent("logagent-ccccc");
    written.push("only for root");
    await allArrive();
    assertConfined(agent, 0);
  });

  test("with docker-engine, the agent follows the symlinks into Docker's folder", async () => {
    assert.deepEqual(await agent.end("SIGTERM"), STOPPED);
    new PodLog(kubelet.nodeRoot, { namespace: "old", pod: "cron-1", container: "job" }, "docker").write(
      "by Docker",
    );
    written.push("by Docker");
    kubelet.apply(resourcesIn(await renderWith("docker-engine")));
    await startAgent("logagent-ddddd");
    assert.equal((await allArrive()).at(-1)?.pod, "cron-1");
  });

  test("the symlinks in /var/log/containers yield the same metadata, even for a file rotated after a kill", async () => {
    await harness().kafka.createTopic("logs-mail");
    const variable = (name: string) => `$\{${name}}`;
    const entry = {
      path: "/var/log/containers/*_mail_*.log",
      topic: `logs-${variable("namespace")}`,
      format: "json",
      fields: { from: `${variable("pod")}/${variable("container")}` },
    };
    await logctl(["put", "/logagent/groups/kubernetes/collect_config", JSON.stringify([entry])]);
    await eventually(async () => {
      assert.doesNotMatch(
        await (await fetch(`http://${agent.address}:2381/tasks`)).text(),
        /\/var\/log\/pods/,
      );
    }, LONG_WAIT);
    const mail = new PodLog(kubelet.nodeRoot, { namespace: "mail", pod: "smtp-1", container: "side-car" });
    mail.write("1");
    await shipped("logs-mail", 1);
    await agent.end("SIGKILL");
    for (const line of ["2", "3"]) {
      mail.write(line);
      mail.rotate();
    }
    mail.write("4");
    await startAgent("logagent-eeeee");
    const records = await shipped("logs-mail", 4);
    assert.deepEqual(
      [...new Set(records.map(({ from, line }) => `${from} ${line}`))],
      ["1", "2", "3", "4"].map((line) => `smtp-1/side-car ${line}`),
    );
  });
}
