import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { after, before, suite, test } from "node:test";
import { connect } from "node:tls";
import { ensureKafka } from "../../../deploy/parts.js";
import { consumeAll } from "../../support/consume.ts";
import { type KafkaServer, startKafka } from "../../support/kafka.ts";
import { inNamespace } from "../../support/namespace.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";
import { compose, read, type Service } from "../deployed-files.ts";
import { type Container, type ContainerSpec, PATIENCE, runContainer, startContainer } from "./container.ts";
import { ensureBase, type Image, runBuildStage, runLastStage } from "./image.ts";
import { Kubelet, NODE_NAME, type Pod } from "./kubelet.ts";
import { KUBERNETES, type ProbeName, render, renderSecrets, renderWith, resourcesIn } from "./manifests.ts";
import { BRIDGE_ADDRESS, Network } from "./network.ts";
import { PodLog } from "./pod-log.ts";

// The namespaces have no way out. So all is fetched and built before, and the run inside finds it.
await ensureKafka();
const base = await ensureBase();
const manifests = resourcesIn(await render(KUBERNETES));
process.env.TEST_BUILD_STAGE ??= await runBuildStage();
const built = process.env.TEST_BUILD_STAGE;

const BROKERS = [`${BRIDGE_ADDRESS}:9092`];
const STOPPED = { code: 0, signal: null };

let image: Image;
let network: Network;
let kafka: KafkaServer;

inNamespace(
  import.meta.filename,
  () => {
    before(async () => {
      process.umask(0o022);
      image = runLastStage({ base, built });
      network = Network.open();
      kafka = await startKafka({
        own: true,
        port: 9092,
        settings: {
          listeners: "PLAINTEXT://0.0.0.0:9092,CONTROLLER://127.0.0.1:9093",
          "advertised.listeners": `PLAINTEXT://${BROKERS[0]}`,
          "controller.quorum.voters": "1@127.0.0.1:9093",
        },
      });
      for (const name of ["kafka", "kafka.kafka"]) network.publish(name, BRIDGE_ADDRESS);
    });
    after(() => kafka.kill());
    suite("the image", testImage);
    suite("the pods of deploy/kubernetes", testPods);
  },
  { hasUsers: true },
);

function testImage(): void {
  const volumes = new Map<string, string>();

  /** As Docker does: a new volume gets the owner and the mode of the image's folder, and `$$` is `$`. */
  function specOf(name: string, service: Partial<Service>): ContainerSpec {
    const host = network.addHost(name);
    network.publish(name, host.address);
    const named = (service.volumes ?? []).map((text) => {
      const [volume = "", target = "", mode] = text.split(":");
      if (!volumes.has(volume)) {
        const folder = temporaryFolder("volume");
        const {
          uid = 0,
          gid = 0,
          mode = 0o755,
        } = fs.statSync(image.root + target, { throwIfNoEntry: false }) ?? {};
        fs.chownSync(folder, uid, gid);
        fs.chmodSync(folder, mode);
        volumes.set(volume, folder);
      }
      return { source: volumes.get(volume) ?? "", target, isReadOnly: mode === "ro" };
    });
    const isRoot = service.user === "root";
    const env = Object.entries(service.environment ?? {}).map(([key, value]) => [key, String(value)]);
    return {
      image,
      host,
      command: service.command?.map((word) => word.replaceAll("$$", "$")) ?? image.command,
      env: { HOME: "/var/lib/logagent", ...Object.fromEntries(env) },
      ...(isRoot ? { uid: 0, gid: 0 } : { uid: image.uid, gid: image.gid }),
      groups: [],
      capabilities: [],
      isRootReadOnly: service.read_only === true,
      mounts: named,
    };
  }

  test("has the user of earlier images, who owns nothing but the two volumes", async () => {
    const script =
      "id; stat -c '%u:%g %a' /var/lib/logagent /var/lib/logstore; touch /usr/local/bin/x /etc/logagent/x";
    const { stdout, stderr } = await runContainer(specOf("shell", { command: ["sh", "-c", script] }));
    assert.equal(
      stdout,
      "uid=999(logagent) gid=999(logagent) groups=999(logagent)\n999:999 700\n999:999 700\n",
    );
    assert.equal(stderr.match(/Permission denied/g)?.length, 2, stderr);
  });

  test("runs the services of docker-compose.yml: each is healthy, and the writer's lines arrive", async () => {
    const services = Object.entries(compose.services).filter(([, { image }]) => image === "logagent");
    const running = new Map<string, Container>();
    for (const [name, service] of services) running.set(name, await startContainer(specOf(name, service)));
    const inside = (name: string) => running.get(name) ?? assert.fail(name);
    await eventually(() => assert.match(inside("store1").output(), /ready to serve/), PATIENCE);
    const [, list = ""] = /collect_config '(.*)'/.exec(read("docker-compose.yml")) ?? [];
    await succeeds(inside("store1"), ["logctl", "put", "/logagent/demo/collect_config", list]);
    const until = (records: readonly unknown[]) => records.length > 0;
    const [first] = await eventually(() => consumeAll({ brokers: BROKERS, topic: "demo", until }), PATIENCE);
    assert.match(String(first?.value), / line 1$/);
    for (const [name, { healthcheck }] of services)
      await eventually(() => succeeds(inside(name), healthcheck.test.slice(1)), PATIENCE);
    assertConfined(inside("agent"), 999);
    assertConfined(inside("store1"), 999);
    assert.deepEqual(await inside("agent").end("SIGTERM"), STOPPED);
    running.delete("agent");
    for (const container of running.values()) await container.end("SIGKILL");
  });
}

/** One story: each test goes on where the one before ended. */
function testPods(): void {
  const certificates = temporaryFolder("certificates");
  const members: Pod[] = [];
  const member = (number: number) => members[number] ?? assert.fail(`no member ${number}`);
  const logctl = (args: readonly string[], stdin = "") => succeeds(member(0), ["logctl", ...args], stdin);
  const startMember = async (number: number, options = {}) => {
    members[number] = await kubelet.startPod("StatefulSet/logstore", `logstore-${number}`, options);
  };
  const startAgent = async (name: string) => {
    agent = await kubelet.startPod("DaemonSet/logagent", name);
    await answers(agent, "startupProbe", /^200/);
  };
  const written: string[] = [];
  const write = (line: string) => {
    web.write(line);
    written.push(line);
  };
  /** Exactly the written lines, each once and in order. */
  const allArrive = async () => {
    const records = await shipped("kubernetes", written.length);
    assert.deepEqual(
      records.map(({ line }) => line),
      written,
    );
    return records;
  };
  let kubelet: Kubelet;
  let agent: Pod;
  let web: PodLog;

  before(async () => {
    kubelet = new Kubelet(image, network);
    kubelet.apply([...manifests, ...resourcesIn(await renderSecrets(certificates))]);
    web = new PodLog(kubelet.nodeRoot, { namespace: "shop", pod: "web-7d9f-x2", container: "nginx" });
    await kafka.createTopic("kubernetes");
  });

  test("a member alone is alive and not ready, and three make a store", async () => {
    assert.equal(manifests.find(({ kind }) => kind === "StatefulSet")?.spec?.replicas, 3);
    await startMember(0);
    await answers(member(0), "startupProbe", /^200/);
    await answers(member(0), "livenessProbe", /^200/);
    await answers(member(0), "readinessProbe", /^503/);
    for (const number of [1, 2]) await startMember(number);
    for (const pod of members) await answers(pod, "readinessProbe", /^200/);
    assertConfined(member(0), 65532);
  });

  test("the first list ships the lines of a pod with its names, and not the agent's own", async () => {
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
    for (const probe of ["livenessProbe", "readinessProbe"] as const) await answers(agent, probe, /^200/);
    assert.ok((await logctl(["agents"])).includes(NODE_NAME));
    assertConfined(agent, 65532);
    for (const one of [agent, ...members]) assert.doesNotMatch(one.output(), /unknown|EROFS|EACCES/);
  });

  test("the next agent keeps the place over rotations meanwhile, and follows a restart of the container", async () => {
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

  test("without a majority the probes kill nobody, and lines go on", async () => {
    assert.deepEqual(await member(1).end("SIGTERM"), STOPPED);
    await member(2).end("SIGKILL");
    await answers(member(0), "readinessProbe", /^503/);
    await answers(member(0), "livenessProbe", /^200/);
    await answers(agent, "readinessProbe", /^200/);
    write("no quorum");
    await allArrive();
  });

  test("members come back with their volumes at new addresses, also before DNS knows one", async () => {
    await startMember(1, { isNameLate: true });
    await answers(member(0), "readinessProbe", /^200/);
    network.publish("logstore-1.logstore", member(1).address);
    await startMember(2);
    for (const pod of members) await answers(pod, "readinessProbe", /^200/);
  });

  test("a member that has lost its volume is replaced as the manual says", async () => {
    const [, id = ""] = /^(\w+), started, logstore-2,/m.exec(await logctl(["member", "list"])) ?? [];
    await member(2).end("SIGKILL");
    kubelet.deleteClaim("data-logstore-2");
    kubelet.apply([{ kind: "ConfigMap", metadata: { name: "logstore-join" }, data: { state: "existing" } }]);
    // The kubelet starts it again and again, also between the commands.
    const isRefused = async (reason: RegExp) => {
      await startMember(2);
      assert.equal((await member(2).end()).code, 1);
      assert.match(member(2).output(), reason);
    };
    await isRefused(/has already been bootstrapped/);
    const slowly = { ...PATIENCE, intervalMs: 2_000 };
    await eventually(() => logctl(["member", "remove", id]), slowly);
    await isRefused(/member count is unequal/);
    await eventually(
      () => logctl(["member", "add", "logstore-2", "--peer-urls=https://logstore-2.logstore:2380"]),
      slowly,
    );
    await startMember(2);
    await answers(member(2), "readinessProbe", /^200/);
  });

  test("a renewed Secret counts without a restart", async () => {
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

  test("with root-reader the agent reads CRI-O's logs too, and goes on with the same data", async () => {
    const names = { namespace: "bank", pod: "api-0", container: "api" };
    new PodLog(kubelet.nodeRoot, names, "conmon").write("only for root");
    await eventually(async () => {
      const tasks = await (await fetch(`http://${agent.address}:2381/tasks`)).text();
      assert.match(tasks, /bank_api-0_.*(EACCES|ermission)/);
    }, PATIENCE);
    assert.deepEqual(await agent.end("SIGTERM"), STOPPED);
    kubelet.apply(resourcesIn(await renderWith("root-reader")));
    await startAgent("logagent-ccccc");
    written.push("only for root");
    await allArrive();
    assertConfined(agent, 0);
  });

  test("with docker-engine it follows the links into Docker's folder", async () => {
    assert.deepEqual(await agent.end("SIGTERM"), STOPPED);
    new PodLog(kubelet.nodeRoot, { namespace: "old", pod: "cron-1", container: "job" }, "docker").write(
      "by Docker",
    );
    written.push("by Docker");
    kubelet.apply(resourcesIn(await renderWith("docker-engine")));
    await startAgent("logagent-ddddd");
    assert.equal((await allArrive()).at(-1)?.pod, "cron-1");
  });

  test("the links in /var/log/containers give the same names, also to a rotated file after a kill", async () => {
    await kafka.createTopic("logs-mail");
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
    }, PATIENCE);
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

/** The JSON records of a topic, once `count` of them differ in their `pos`. */
async function shipped(topic: string, count: number): Promise<Record<string, string>[]> {
  const records = await consumeAll({
    brokers: BROKERS,
    topic,
    until: (all) => new Set(all.map(({ headers }) => headers.pos)).size >= count,
    timeoutMs: PATIENCE.timeoutMs,
  });
  return records.map(({ value }) => JSON.parse(String(value)));
}

async function succeeds(container: Container, command: readonly string[], stdin = ""): Promise<string> {
  const { code, stdout, stderr } = await container.exec(command, stdin);
  assert.equal(code, 0, `${command.join(" ")}: ${stdout}${stderr}`);
  return stdout;
}

async function answers(pod: Pod, probe: ProbeName, expected: RegExp): Promise<void> {
  await eventually(async () => {
    const answer = await pod.probe(probe).catch(String);
    assert.match(answer, expected, `${probe}: ${answer}\n${pod.output()}`);
  }, PATIENCE);
}

/** What the kernel says of the container's first process: it is Node itself, as process 1, without rights, on a read-only root. */
function assertConfined({ pid }: Container, uid: number): void {
  const status = fs.readFileSync(`/proc/${pid}/status`, "utf8");
  for (const line of [
    `Uid:\t${uid}\t`,
    "CapEff:\t0{16}$",
    "CapBnd:\t0{16}$",
    "NoNewPrivs:\t1$",
    "NSpid:.*\t1$",
  ])
    assert.match(status, new RegExp(`^${line}`, "m"));
  assert.equal(path.basename(fs.readlinkSync(`/proc/${pid}/exe`)), "node");
  assert.match(fs.readFileSync(`/proc/${pid}/mountinfo`, "utf8"), /^\S+ \S+ \S+ \S+ \/ ro,/m);
}
