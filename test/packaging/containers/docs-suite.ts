/** Runs the documented commands verbatim, replacing only the placeholders that a reader is told to replace. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { hostname } from "node:os";
import path from "node:path";
import { after, before, test } from "node:test";
import { INSTALL, namedBlocks } from "../../install/packages/doc-blocks.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { mustRun } from "../../support/namespace.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";
import { read, root } from "../deploy/deployed-files.ts";
import { assertConfined, BROKER, type Harness, shipped, succeeds } from "./checks.ts";
import { type Container, LONG_WAIT, startContainer } from "./container.ts";
import { Docker } from "./docker.ts";
import { Kubectl } from "./kubectl.ts";
import { Kubelet, NODE_NAME } from "./kubelet.ts";
import { BRIDGE_ADDRESS } from "./network.ts";
import { PodLog } from "./pod-log.ts";
import { type FakeCommand, typeInto } from "./shell.ts";

const KUBERNETES_MANUAL = "docs/guides/kubernetes.md";
const PUSHED = { name: "localhost:5000/ops/logagent", tag: "first" };

export function testContainerSection(harness: () => Harness): void {
  const written: string[] = [];
  let docker: Docker;
  let store: Container;
  let block: string;
  const type = (text: string) => typed(text, docker, root);
  const logFile = () => path.join(docker.hostRoot, "var/log/app.log");
  const write = (line: string) => {
    fs.appendFileSync(logFile(), `${line}\n`);
    written.push(line);
  };
  const allArrive = async () => {
    const records = await shipped("machine", written.length);
    assert.deepEqual(
      records.map(({ ip, host, line }) => [ip, host, line]),
      written.map((line) => [hostname(), hostname(), line]),
    );
  };

  before(async () => {
    docker = new Docker(harness());
    const urls = [
      "--listen-client-urls=http://0.0.0.0:2379",
      "--advertise-client-urls=http://own-store:2379",
    ];
    const command = ["logstore", "--data-dir=/var/lib/logstore", ...urls];
    store = await startContainer(docker.specOf("own-store", { command }));
    const { run } = namedBlocks(INSTALL, "Docker", ["run"]);
    block = replaced(run, { "10.0.1.10:2379": "own-store:2379", "10.0.2.10:9092": BROKER });
    // The mode and group that rsyslog uses on Debian.
    mustRun("install", "-D", "-m", "640", "-g", "adm", "/dev/null", logFile());
    await harness().kafka.createTopic("machine");
    const list = JSON.stringify([{ path: "/var/log/app.log", topic: "machine", format: "json" }]);
    await eventually(
      () => succeeds(store, ["logctl", "put", "/logagent/groups/all/collect_config", list]),
      LONG_WAIT,
    );
  });
  after(() => Promise.all([store, docker.container("logagent")].map((one) => one.end("SIGKILL"))));

  test("ships a log that only group adm can read, under the machine's host name", async () => {
    write("first");
    await type(block);
    await allArrive();
    assertConfined(docker.container("logagent"), 999);
  });

  test("the agent's commands find its config without a flag", async () => {
    assert.match(await type("docker exec logagent logagent explain /var/log/app.log"), /topic:? +"?machine/);
  });

  test("the volume preserves checkpoints across a container with a wrong broker, and across a rotation", async () => {
    await type("docker stop logagent && docker rm logagent");
    write("while the broker is wrong");
    await type(replaced(block, { [BROKER]: `${BRIDGE_ADDRESS}:1` }));
    await eventually(() => assert.match(docker.container("logagent").output(), /ECONNREFUSED/), LONG_WAIT);
    await type("docker stop logagent && docker rm logagent");
    fs.renameSync(logFile(), `${logFile()}.1`);
    mustRun("install", "-m", "640", "-g", "adm", "/dev/null", logFile());
    write("in the new file");
    await type(block);
    await allArrive();
  });

  test("the fake Docker rejects an unknown command, flag or image", async () => {
    await assert.rejects(type("docker launch logagent"), /unknown: launch/);
    await assert.rejects(type("docker run --readonly logagent"), /Unknown option '--readonly'/);
    await assert.rejects(type("docker run --name other log-agent"), /no such image/);
  });
}

export function testKubernetesSection(harness: () => Harness): void {
  const clone = temporaryFolder("clone");
  let kubelet: Kubelet;
  let kubectl: Kubectl;
  const type = (text: string) => typed(text, kubectl, clone);
  const edit = (name: string, changes: Readonly<Record<string, string>>) => {
    const file = path.join(clone, "deploy/kubernetes", name);
    fs.writeFileSync(file, replaced(fs.readFileSync(file, "utf8"), changes));
  };

  before(() => {
    kubelet = new Kubelet(harness().image, harness().network);
    kubectl = new Kubectl(kubelet, `${PUSHED.name}:${PUSHED.tag}`);
    fs.cpSync(path.join(root, "deploy"), path.join(clone, "deploy"), { recursive: true });
    const { version } = JSON.parse(read("package.json")) as { version: string };
    edit("kustomization.yaml", {
      "registry.example.com/logagent": PUSHED.name,
      [`newTag: ${version}`]: `newTag: ${PUSHED.tag}`,
    });
    edit("agent-config.yaml", { "kafka.kafka:9092": BROKER });
  });
  after(() => kubectl.close());

  test("ships the line of a pod", async () => {
    new PodLog(kubelet.nodeRoot, { namespace: "blog", pod: "php-0", container: "fpm" }).write(
      "by the manual",
    );
    await type(namedBlocks(INSTALL, "Kubernetes", ["install"]).install);
    // The topic also has lines from the previous suite.
    const isOurs = ({ value }: { value: Buffer }) => value.includes("by the manual");
    const records = await consumeAll({
      brokers: [BROKER],
      topic: "kubernetes",
      until: (all) => all.some(isOurs),
      timeoutMs: LONG_WAIT.timeoutMs,
    });
    const { host, namespace, pod, container } = JSON.parse(String(records.find(isOurs)?.value));
    assert.deepEqual([host, namespace, pod, container], [NODE_NAME, "blog", "php-0", "fpm"]);
  });

  test(`the install block of ${KUBERNETES_MANUAL} can be run afterwards, and lists the node`, async () => {
    const { install } = namedBlocks(KUBERNETES_MANUAL, "Install", ["image", "install"]);
    assert.ok((await type(install)).includes(NODE_NAME));
  });

  test("the doctor in an agent's pod checks the config of that pod", async () => {
    const { doctor } = namedBlocks(KUBERNETES_MANUAL, "Troubleshooting", ["doctor"]);
    const report = await eventually(() => type(doctor), LONG_WAIT);
    assert.match(report, /^ok +config +\/etc\/logagent\/config\/agent.yaml /m);
    assert.match(report, /^ok +topics +kubernetes: /m);
  });

  test("the fake kubectl rejects an unknown command or flag, and the wrong namespace", async () => {
    await assert.rejects(type("kubectl install deploy/kubernetes"), /unknown verb install/);
    await assert.rejects(type("kubectl rollout --stdin status statefulset/logstore"), /unknown flag --stdin/);
    await assert.rejects(type("kubectl exec logstore-0 -- true"), /no pod default\/logstore-0/);
  });
}

async function typed(text: string, fake: FakeCommand, cwd: string): Promise<string> {
  const { code, stdout, stderr } = await typeInto(text, fake, cwd);
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

/** Fails if a placeholder is missing, so that an edit to the docs cannot make the test dial another address. */
function replaced(text: string, changes: Readonly<Record<string, string>>): string {
  return Object.entries(changes).reduce((result, [example, own]) => {
    assert.ok(result.includes(example), `${example} is not in:\n${result}`);
    return result.replaceAll(example, own);
  }, text);
}
