import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { stringify } from "yaml";
import { ALL, groupListKey, groupsFolder, settingOfKey } from "../../conf/fleet/keys.ts";
import { hostsOf } from "../../scripts/demo/fleet/hosts.ts";
import { StoreClient } from "../../store/client/client.ts";
import type { WatchEvent } from "../../store/client/types.ts";
import { run } from "../../test/support/process.ts";
import type { BenchContext } from "../runner/benchmark.ts";
import { median } from "../runner/interleave.ts";
import type { Cluster } from "../store/cluster.ts";
import { AgentProcesses, endpointOf, entriesOf, type Fleet, PREFIX } from "./agent-processes.ts";

const CHANGES = 5;
/** Long enough for the agents to write the statuses and files of one change. */
const REST_MS = 5_000;
const APPLY_TIMEOUT_MS = 300_000;

/** Adds all hosts to a new group with one `logctl apply`, then repeatedly changes the topic of one of its entries. */
export async function runApplies(cluster: Cluster, fleet: Fleet, context: BenchContext) {
  const endpoint = endpointOf(cluster);
  const [node, ...logctl] = await context.command("logctl");
  const file = join(cluster.folder, "fleet.yaml");
  const members = hostsOf(cluster.folder, fleet.size).map(({ ip }) => ip);
  const [ofAll, changing, ...others] = entriesOf(cluster, fleet.kind);
  using client = StoreClient.create({ endpoints: [endpoint] });
  await using commits = await Commits.follow(client);
  await client.put(groupListKey(PREFIX, ALL), JSON.stringify([ofAll]), { signal: commits.signal });
  await using processes = await AgentProcesses.start(cluster, fleet);
  await processes.ready(fleet.size);

  const apply = async (number: number) => {
    const collect = [{ ...changing, topic: `topic_${number}` }, ...others];
    writeFileSync(file, stringify({ groups: { web: { members, collect } } }));
    await sleep(REST_MS);
    const startMs = Date.now();
    const args = [...logctl, "--endpoints", endpoint, "apply", "-f", file, "--wait"];
    const { code, stdout, stderr } = await run(node, args, { timeoutMs: APPLY_TIMEOUT_MS });
    const knownMs = Date.now() - startMs;
    assert.equal(code, 0, stdout + stderr);
    const appliedAtMs = firstApplied(processes, startMs);
    assert.equal(appliedAtMs.length, fleet.size);
    // This process may see the commit late, because it competes for the CPU too.
    const commitMs = Math.min(commits.firstSince(startMs), ...appliedAtMs);
    const lastMs = Math.max(...appliedAtMs);
    return { sinceCommitMs: lastMs - commitMs, sinceStartMs: lastMs - startMs, knownMs };
  };
  const joined = await apply(0);
  const changes: (typeof joined)[] = [];
  while (changes.length < (context.isQuick ? 1 : CHANGES)) changes.push(await apply(changes.length + 1));
  const samples = (name: keyof typeof joined) => changes.map((change) => change[name]);
  return {
    sinceCommitMs: median(samples("sinceCommitMs")),
    slowestMs: Math.max(...samples("sinceCommitMs")),
    sinceStartMs: median(samples("sinceStartMs")),
    knownMs: median(samples("knownMs")),
    joinedMs: joined.sinceCommitMs,
  };
}

/** Returns when each host first applied a config since `sinceMs`, according to its log. */
function firstApplied(processes: AgentProcesses, sinceMs: number): readonly number[] {
  const lines = processes.logged("config applied").filter(({ time }) => Date.parse(time) >= sinceMs);
  return [...new Map(lines.toReversed().map(({ host, time }) => [host, Date.parse(time)])).values()];
}

/** Records when a group's list or the rollout switch is written. Its watch predates the agents', so it is served first. */
class Commits implements AsyncDisposable {
  readonly #closing = new AbortController();
  readonly #timesMs: number[] = [];
  #following: Promise<void> | undefined;

  static async follow(client: StoreClient): Promise<Commits> {
    const commits = new Commits();
    const created = Promise.withResolvers<void>();
    commits.#following = commits.#follow(client, created.resolve).catch(created.reject);
    await created.promise;
    return commits;
  }

  get signal(): AbortSignal {
    return this.#closing.signal;
  }

  firstSince(sinceMs: number): number {
    return this.#timesMs.find((atMs) => atMs >= sinceMs) ?? assert.fail("no change was seen in the store");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort(new Error("the turn is over"));
    await this.#following;
  }

  async #follow(client: StoreClient, onCreated: () => void): Promise<void> {
    const isCommit = ({ kv }: WatchEvent) => settingOfKey(PREFIX, kv.key.toString())?.isStaged !== true;
    for await (const item of client.watch({ key: groupsFolder(PREFIX), prefix: true, signal: this.signal })) {
      if (item.kind === "created") onCreated();
      if (item.kind === "events" && item.events.some(isCommit)) this.#timesMs.push(Date.now());
    }
  }
}
