/** Runs the checks in the order in which they depend on each other. */

import { systemClock } from "../../base/async/clock.ts";
import { errorMessage } from "../../base/errors.ts";
import { hostPortText } from "../../base/net/address.ts";
import { isStandalone, OPEN_FILES_DEFAULT_MAX } from "../../conf/agent/config.ts";
import { configOfSink, sinkNames } from "../../conf/agent/sinks.ts";
import { isExactlyOnce } from "../../conf/collect/inputs/file.ts";
import { DEFAULT_SINK, shipsTo } from "../../conf/collect/sink-names.ts";
import { OWN_FOLDERS_MAX, watchedFilesMax, watchedFoldersMax } from "../inputs/file/public.ts";
import { transactionOptionsOf } from "../outputs/transactions/names.ts";
import { openFilesLimit } from "../runtime/open-files-limit.ts";
import { checkBrokers } from "./checks/brokers.ts";
import { checkConfig } from "./checks/config.ts";
import { CHECKS, type Finding, failed, ok, orOk, skipped } from "./checks/finding.ts";
import { checkData, checkFolder, checkFreeSpace } from "./checks/folders.ts";
import { checkDescriptors, checkInotify, checkModes } from "./checks/limits.ts";
import { type CertificateFacts, checkCertificates, checkClock } from "./checks/time.ts";
import { checkTopic } from "./checks/topics.ts";
import { checkTransactions } from "./checks/transactions.ts";
import {
  type CheckContext,
  deadline,
  type Examination,
  LOOKUP_STEPS,
  type Reporter,
  WITHOUT_PERMISSIONS,
} from "./examination.ts";
import { examineSources, type Sources } from "./examine-sources.ts";
import { examineStandalone } from "./examine-standalone.ts";
import { examineStore } from "./examine-store.ts";
import { isKafka, readConfig } from "./facts/config.ts";
import { collectDataFacts, collectFolderFacts } from "./facts/folders.ts";
import { brokerCertificates, type Cluster, describeTopics, probeBrokers } from "./facts/kafka.ts";
import { endpointCertificates } from "./facts/store.ts";
import { collectTransactionFacts } from "./facts/transactions.ts";

/** Reports every check except "agent". Leaves connections open, because the process exits afterwards. */
export async function examine(examination: Examination, report: Reporter): Promise<void> {
  const { target, timeoutMs, sink, isSynchronized } = examination;
  const { facts, config, ...files } = await readConfig(target, deadline(timeoutMs), sink);
  const isUnknown =
    !target.hasPermissions &&
    (facts.kind === "refused" ? [facts.problem] : facts.problems).some(({ obstacle }) => obstacle);
  report("config", isUnknown ? [skipped(WITHOUT_PERMISSIONS)] : checkConfig(facts, target));
  if (config === undefined) {
    const why = "the agent config cannot be loaded";
    report("clock", checkClock({ isSynchronized, skew: why }, target));
    for (const check of CHECKS)
      if (!["agent", "config", "clock"].includes(check)) report(check, [skipped(why)]);
    return;
  }
  const ofAgent = { ...examination, ...files, config, report };
  const ctx = { ...ofAgent, config: configOfSink(config, sink) };
  const otherSinks = sinkNames(config)
    .filter((name) => name !== sink)
    .map((name) => skipped(`sink ${name}: run logagent doctor --sink ${name}`));
  const ownSink =
    sink === DEFAULT_SINK ? [] : [ok(`checking sink ${sink}: read sink.* in the advice as sinks.${sink}.*`)];
  const [{ entries: all, identity, reached }, cluster] = await Promise.all([
    isStandalone(config) ? examineStandalone(ofAgent) : examineStore(ofAgent),
    examineSink({
      ...ctx,
      report: (check, findings) => report(check, [...ownSink, ...findings, ...otherSinks]),
    }),
  ]);
  const entries = all?.filter((entry) => shipsTo(entry, sink));
  const certificates = examineCertificates(ctx, { reached, cluster });
  const sources = await examineSources(entries, ctx);
  examineLimits(sources, ctx);
  const transactor = entries?.some(isExactlyOnce) ? identity : undefined;
  report("topics", await examineTopics(sources, cluster, { ...ctx, transactor }));
  await examineData(sources, ofAgent);
  report("certificates", await certificates);
}

/** Returns undefined if no broker was contacted. */
async function examineSink({
  config,
  target,
  unusable,
  timeoutMs,
  report,
}: CheckContext): Promise<Cluster | undefined> {
  const { sink } = config;
  if (isKafka(config) && !unusable.has("sink")) {
    const cluster = await probeBrokers(config, () => deadline(timeoutMs), deadline(LOOKUP_STEPS * timeoutMs));
    report("sink", checkBrokers(cluster, { sink, target }));
    return cluster;
  }
  if (isKafka(config)) report("sink", [skipped("a file under sink.tls or sink.sasl cannot be used")]);
  else if (sink.type === "stdout") report("sink", [ok("records are written to standard output")]);
  else if (!target.hasPermissions) report("sink", [skipped(WITHOUT_PERMISSIONS)]);
  else {
    const folder = await collectFolderFacts(sink.path, { ...deadline(timeoutMs), account: target.account });
    const space = checkFreeSpace(folder);
    report("sink", [checkFolder(folder, target), ...(space.status === "ok" ? [] : [space])]);
  }
  return undefined;
}

/** `transactor` is the agent's identity, if any entry ships exactly once. */
async function examineTopics(
  sources: Sources | undefined,
  cluster: Cluster | undefined,
  ctx: CheckContext & { readonly transactor: string | undefined },
): Promise<readonly Finding[]> {
  const { sink } = ctx.config;
  if (!isKafka(ctx.config)) return [ok(`not needed for sink type ${sink.type}`)];
  if (cluster?.connection === undefined)
    return [skipped("no broker of the agent's Kafka cluster is reachable")];
  if (sources === undefined) return [skipped("no collect config is available")];
  const unknown = sources.unknownTopics.map((topic) =>
    skipped(`${topic}, because no matching file provides its variables yet`),
  );
  try {
    const reached = { ...cluster, connection: cluster.connection };
    const topics = await describeTopics(sources.topics, reached, deadline(ctx.timeoutMs));
    const context = { sink, principal: principalOf(ctx) };
    const names =
      ctx.transactor === undefined ? undefined : transactionOptionsOf(sink.transactions, ctx.transactor);
    const transactions = names && (await collectTransactionFacts(names, reached, deadline(ctx.timeoutMs)));
    return orOk(
      [
        ...topics.flatMap((topic) => checkTopic(topic, context)),
        ...unknown,
        ...(transactions === undefined ? [] : checkTransactions(transactions, context)),
      ],
      "the collect config uses no topics",
    );
  } catch (error) {
    const advice = "Run logagent doctor again. If the error persists, check the broker's log.";
    return [failed(`cannot get topic metadata from the broker: ${errorMessage(error)}`, { advice })];
  }
}

/** Follows Kafka's default principal mapping. A distinguished name is written in reverse order (RFC 2253). */
function principalOf({ config: { sink }, subjects }: CheckContext): string {
  if (sink.sasl.mechanism !== "none") return `User:${sink.sasl.username || "SUBJECT-OF-THE-TOKEN"}`;
  return `User:${subjects.sink?.split("\n").reverse().join(",") ?? "ANONYMOUS"}`;
}

async function examineData(
  sources: Sources | undefined,
  { config, target, timeoutMs, report }: CheckContext,
): Promise<void> {
  const data = await collectDataFacts(config.dataDir, { ...deadline(timeoutMs), account: target.account });
  report("data", target.hasPermissions ? checkData(data, target) : [skipped(WITHOUT_PERMISSIONS)]);
  report("disk", [checkFreeSpace(data, sources?.buffersBytes)]);
}

function examineLimits(
  sources: Sources | undefined,
  { config, target, inotify, report }: CheckContext,
): void {
  if (sources?.needs === undefined) {
    const why = skipped(
      sources === undefined
        ? "no collect config is available"
        : "some files of the collect config could not be listed",
    );
    report("open-files", [why]);
    report("inotify", [why]);
    return;
  }
  const { files, folders } = sources.needs;
  const { openFilesMax } = config;
  const heldMax = openFilesLimit(openFilesMax, target.descriptorsMax).limit;
  report("open-files", [
    checkDescriptors({ files, heldMax, wantedMax: openFilesMax ?? OPEN_FILES_DEFAULT_MAX }, target),
  ]);
  report("inotify", [
    ...(inotify === undefined
      ? [skipped("cannot read the kernel's inotify limits")]
      : checkInotify(inotify, folders + Math.min(files, heldMax, watchedFilesMax()), target)),
    ...checkModes(sources.modes, {
      failure: inotify?.failure,
      foldersMax: watchedFoldersMax(),
      ownFoldersMax: OWN_FOLDERS_MAX,
    }),
  ]);
}

/** Checks the agent's own certificates, and those of the servers that responded. */
async function examineCertificates(
  { config, certificates, unusable, timeoutMs }: CheckContext,
  { reached, cluster }: { readonly reached: readonly string[]; readonly cluster: Cluster | undefined },
): Promise<readonly Finding[]> {
  const options = deadline(timeoutMs);
  const found: CertificateFacts[] = [...certificates];
  const unseen = [...unusable].map((section) => `${section}, because its files cannot be used`);
  const collect = (server: string, request: Promise<readonly CertificateFacts[]> | false) =>
    request === false
      ? unseen.push(`${server}, because the connection failed`)
      : request.then(
          (chain) => found.push(...chain),
          (error: unknown) => unseen.push(`${server}: ${errorMessage(error)}`),
        );
  const endpoints = unusable.has("store")
    ? []
    : config.store.endpoints.filter((endpoint) => /^(?:https|unixs):/.test(endpoint));
  const brokers = config.sink.tls.enabled ? (cluster?.brokers ?? []) : [];
  await Promise.all([
    ...endpoints.map((endpoint) =>
      collect(endpoint, reached.includes(endpoint) && endpointCertificates(endpoint, config.store, options)),
    ),
    ...brokers.map(({ address, result }) =>
      collect(
        `broker ${hostPortText(address)}`,
        "clusterId" in result && brokerCertificates(address, config, options),
      ),
    ),
  ]);
  const findings = found.length === 0 ? [] : checkCertificates(found, systemClock.wallMs());
  return orOk(
    [...findings, ...unseen.map((what) => skipped(`certificates of ${what}`))],
    "no certificates are in use",
  );
}
