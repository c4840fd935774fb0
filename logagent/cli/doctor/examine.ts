/** Runs the checks in the order in which they depend on each other. */

import { systemClock } from "../../../base/async/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import { hostPortText } from "../../../base/net/address.ts";
import { OPEN_FILES_DEFAULT_MAX } from "../../../conf/agent/config.ts";
import { isExactlyOnce } from "../../../conf/collect/inputs/file.ts";
import { logOptionsOf } from "../../outputs/transactions/names.ts";
import { openFilesLimit } from "../../runtime/open-files-limit.ts";
import { checkBrokers } from "./checks/brokers.ts";
import { checkConfig } from "./checks/config.ts";
import { CHECKS, type Finding, failed, ok, orOk, skipped } from "./checks/finding.ts";
import { checkData, checkFolder, checkFreeSpace } from "./checks/folders.ts";
import { checkDescriptors, checkInotify } from "./checks/limits.ts";
import { type CertificateFacts, checkCertificates, checkClock } from "./checks/time.ts";
import { checkTopic } from "./checks/topics.ts";
import { checkTransactions } from "./checks/transactions.ts";
import {
  type Examination,
  LOOKUP_STEPS,
  type Tell,
  type Visit,
  WITHOUT_RIGHTS,
  within,
} from "./examination.ts";
import { examineSources, type Sources } from "./examine-sources.ts";
import { examineStore } from "./examine-store.ts";
import { isKafka, readConfig } from "./facts/config.ts";
import { lookAtData, lookAtFolder } from "./facts/folders.ts";
import { askBrokers, askTopics, brokerCertificates, type Cluster } from "./facts/kafka.ts";
import { endpointCertificates } from "./facts/store.ts";
import { askTransactions } from "./facts/transactions.ts";

/** Reports every check except "agent". Leaves connections open, because the process exits afterwards. */
export async function examine(examination: Examination, tell: Tell): Promise<void> {
  const { subject, timeoutMs, isSynchronized } = examination;
  const { facts, config, ...files } = await readConfig(subject, within(timeoutMs));
  const isUnknown =
    !subject.hasRights &&
    (facts.kind === "refused" ? [facts.problem] : facts.problems).some(({ obstacle }) => obstacle);
  tell("config", isUnknown ? [skipped(WITHOUT_RIGHTS)] : checkConfig(facts, subject));
  if (config === undefined) {
    const why = "the config cannot be used";
    tell("clock", checkClock({ isSynchronized, skew: why }, subject));
    for (const check of CHECKS)
      if (!["agent", "config", "clock"].includes(check)) tell(check, [skipped(why)]);
    return;
  }
  const visit = { ...examination, ...files, config, tell };
  const [{ entries, identity, reached }, cluster] = await Promise.all([
    examineStore(visit),
    examineSink(visit),
  ]);
  const certificates = examineCertificates(visit, { reached, cluster });
  const sources = await examineSources(entries, visit);
  examineLimits(sources, visit);
  const transactor = entries?.some(isExactlyOnce) ? identity : undefined;
  tell("topics", await examineTopics(sources, cluster, { ...visit, transactor }));
  await examineData(sources, visit);
  tell("certificates", await certificates);
}

/** Returns undefined if no broker was contacted. */
async function examineSink({
  config,
  subject,
  unusable,
  timeoutMs,
  tell,
}: Visit): Promise<Cluster | undefined> {
  const { sink } = config;
  if (isKafka(config) && !unusable.has("sink")) {
    const cluster = await askBrokers(config, () => within(timeoutMs), within(LOOKUP_STEPS * timeoutMs));
    tell("sink", checkBrokers(cluster, { sink, subject }));
    return cluster;
  }
  if (isKafka(config)) tell("sink", [skipped("a file under sink: cannot be used")]);
  else if (sink.type === "stdout") tell("sink", [ok("lines go to standard output")]);
  else if (!subject.hasRights) tell("sink", [skipped(WITHOUT_RIGHTS)]);
  else {
    const folder = await lookAtFolder(sink.path, { ...within(timeoutMs), account: subject.account });
    const room = checkFreeSpace(folder);
    tell("sink", [checkFolder(folder, subject), ...(room.status === "ok" ? [] : [room])]);
  }
  return undefined;
}

/** `transactor` is the agent's identity, if any entry ships exactly once. */
async function examineTopics(
  sources: Sources | undefined,
  cluster: Cluster | undefined,
  visit: Visit & { readonly transactor: string | undefined },
): Promise<readonly Finding[]> {
  const { sink } = visit.config;
  if (!isKafka(visit.config)) return [ok(`sink ${sink.type} needs none`)];
  if (cluster?.connection === undefined) return [skipped("no broker of the agent's cluster answers")];
  if (sources === undefined) return [skipped("there is no list")];
  const unknown = sources.unknownTopics.map((topic) => skipped(`${topic}, which no file gives a value yet`));
  try {
    const reached = { ...cluster, connection: cluster.connection };
    const topics = await askTopics(sources.topics, reached, within(visit.timeoutMs));
    const context = { sink, principal: principalOf(visit) };
    const names =
      visit.transactor === undefined ? undefined : logOptionsOf(sink.transactions, visit.transactor);
    const transactions = names && (await askTransactions(names, reached, within(visit.timeoutMs)));
    return orOk(
      [
        ...topics.flatMap((topic) => checkTopic(topic, context)),
        ...unknown,
        ...(transactions === undefined ? [] : checkTransactions(transactions, context)),
      ],
      "the list names none",
    );
  } catch (error) {
    const advice = "Run the doctor again. If this stays, read the broker's log.";
    return [failed(`the broker does not tell of them: ${errorMessage(error)}`, { advice })];
  }
}

/** Follows Kafka's default principal mapping. A distinguished name is written in reverse order (RFC 2253). */
function principalOf({ config: { sink }, subjects }: Visit): string {
  if (sink.sasl.mechanism !== "none") return `User:${sink.sasl.username || "SUBJECT-OF-THE-TOKEN"}`;
  return `User:${subjects.sink?.split("\n").reverse().join(",") ?? "ANONYMOUS"}`;
}

async function examineData(
  sources: Sources | undefined,
  { config, subject, timeoutMs, tell }: Visit,
): Promise<void> {
  const data = await lookAtData(config.dataDir, { ...within(timeoutMs), account: subject.account });
  tell("data", subject.hasRights ? checkData(data, subject) : [skipped(WITHOUT_RIGHTS)]);
  tell("disk", [checkFreeSpace(data, sources?.buffersBytes)]);
}

function examineLimits(sources: Sources | undefined, { config, subject, inotify, tell }: Visit): void {
  if (sources?.needs === undefined) {
    const why = skipped(
      sources === undefined ? "there is no list" : "the files of the list are not all known",
    );
    tell("open-files", [why]);
    tell("inotify", [why]);
    return;
  }
  const { files, folders } = sources.needs;
  const { openFilesMax } = config;
  const heldMax = openFilesLimit(openFilesMax, subject.descriptorsMax).limit;
  tell("open-files", [
    checkDescriptors({ files, heldMax, wantedMax: openFilesMax ?? OPEN_FILES_DEFAULT_MAX }, subject),
  ]);
  tell(
    "inotify",
    inotify === undefined
      ? [skipped("the kernel does not tell its limits")]
      : checkInotify(inotify, folders, subject),
  );
}

/** Checks the agent's own certificates, and those of the servers that responded. */
async function examineCertificates(
  { config, certificates, unusable, timeoutMs }: Visit,
  { reached, cluster }: { readonly reached: readonly string[]; readonly cluster: Cluster | undefined },
): Promise<readonly Finding[]> {
  const options = within(timeoutMs);
  const found: CertificateFacts[] = [...certificates];
  const unseen = [...unusable].map((section) => `${section}, whose files cannot be used`);
  const note = (server: string, asking: Promise<readonly CertificateFacts[]> | false) =>
    asking === false
      ? unseen.push(`${server}, which has not answered`)
      : asking.then(
          (chain) => found.push(...chain),
          (error: unknown) => unseen.push(`${server}: ${errorMessage(error)}`),
        );
  const endpoints = unusable.has("store")
    ? []
    : config.store.endpoints.filter((endpoint) => /^(?:https|unixs):/.test(endpoint));
  const brokers = config.sink.tls.enabled ? (cluster?.brokers ?? []) : [];
  await Promise.all([
    ...endpoints.map((endpoint) =>
      note(endpoint, reached.includes(endpoint) && endpointCertificates(endpoint, config.store, options)),
    ),
    ...brokers.map(({ address, answer }) =>
      note(
        `broker ${hostPortText(address)}`,
        "clusterId" in answer && brokerCertificates(address, config, options),
      ),
    ),
  ]);
  const findings = found.length === 0 ? [] : checkCertificates(found, systemClock.wallMs());
  return orOk([...findings, ...unseen.map((what) => skipped(`those of ${what}`))], "none is used");
}
