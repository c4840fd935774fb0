import assert from "node:assert/strict";
import { after, test } from "node:test";
import { Client, credentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import { Permission_Type } from "../../../store/proto/gen/auth.ts";
import type { LeaderKey } from "../../../store/proto/gen/election.ts";
import type { KeyValue } from "../../../store/proto/gen/kv.ts";
import { RangeRequest_SortOrder, RangeRequest_SortTarget } from "../../../store/proto/gen/rpc.ts";
import { etcdProgram } from "../../support/etcd/etcd.ts";
import { eventually, spawnBin, startProcess } from "../../support/process.ts";
import { keys, type Message } from "../../unit/store/auth/methods.ts";
import { method } from "../../unit/store/server/concurrency/methods.ts";
import { BothStores } from "./both-stores.ts";

const stores = await BothStores.start(["--bcrypt-cost=4"]);
after(() => stores[Symbol.asyncDispose]());
const bytes = (text: string) => Buffer.from(text);
const same = (message: Buffer) => message;

/** Calls one store and records a transcript of the responses. */
class Harness implements Disposable {
  readonly transcript: unknown[] = [];
  readonly #client: Client;
  token: string | undefined;

  constructor(endpoint: string) {
    this.#client = new Client(new URL(endpoint).host, credentials.createInsecure());
  }

  /** A failed call resolves with its status code and message. */
  start(name: string, request: object) {
    const { path, encode, decode } = method(name);
    const metadata = new Metadata();
    if (this.token !== undefined) metadata.set("token", this.token);
    const responses: Message[] = [];
    const call = this.#client.makeServerStreamRequest(path, same, same, encode(request), metadata);
    call.on("data", (message: Buffer) => responses.push(decode(message)));
    const outcome = new Promise<Message>((resolve) => {
      call.on("error", ({ code, details }: ServiceError) => resolve({ code, details }));
      call.on("end", () => resolve(responses[0] ?? {}));
    });
    return { responses, outcome, cancel: () => call.cancel() };
  }

  async call(name: string, request: object = {}): Promise<Message> {
    const response = await this.start(name, request).outcome;
    this.transcript.push(name, response);
    return response;
  }

  /** Waits until the queue has `count` keys, and returns them oldest first. */
  untilQueued(name: string, count: number): Promise<string[]> {
    const order = { sortTarget: RangeRequest_SortTarget.CREATE, sortOrder: RangeRequest_SortOrder.ASCEND };
    const poll = async () => {
      const { kvs } = await this.start("Range", { ...keys(`${name}/`, `${name}0`), ...order }).outcome;
      assert.equal((kvs as KeyValue[]).length, count);
      return (kvs as KeyValue[]).map(({ key }) => key.toString());
    };
    return eventually(poll, { timeoutMs: 60_000 });
  }

  [Symbol.dispose](): void {
    this.#client.close();
  }
}

async function compare(scenario: (harness: Harness) => Promise<void>): Promise<void> {
  const [expected, actual] = await Promise.all(
    stores.endpoints.map(async (endpoint) => {
      using harness = new Harness(endpoint);
      await scenario(harness);
      const text = JSON.stringify(harness.transcript, (key, value) => {
        if (key === "raftTerm") return undefined;
        if (value?.type === "Buffer") return Buffer.from(value.data).toString("latin1");
        return typeof value === "bigint" ? String(value) : value;
      });
      return JSON.parse(text);
    }),
  );
  assert.deepEqual(actual, expected);
}

test("Lock and Unlock respond as in etcd", () =>
  compare(async (harness) => {
    const name = bytes("lock");
    for (const ID of [0xan, 0xbn, 0xcn, -0xffn]) await harness.call("LeaseGrant", { ID, TTL: 600 });
    const { key } = await harness.call("Lock", { name, lease: 0xan });
    assert.deepEqual(key, bytes("lock/a"));
    await harness.call("Lock", { name, lease: 0xan });
    await harness.call("Lock", { name, lease: 404n });
    await harness.call("Lock", { lease: -0xffn });
    await harness.call("Lock", { name: Buffer.from([0xff, 0]), lease: 0xan });
    const cancelled = harness.start("Lock", { name, lease: 0xbn });
    await harness.untilQueued("lock", 2);
    cancelled.cancel();
    await harness.untilQueued("lock", 1);
    const expiring = harness.start("Lock", { name, lease: 0xbn });
    await harness.untilQueued("lock", 2);
    const waiting = harness.start("Lock", { name, lease: 0xcn });
    await harness.untilQueued("lock", 3);
    await harness.call("LeaseRevoke", { ID: 0xbn });
    await harness.call("Unlock", { key });
    harness.transcript.push(await expiring.outcome, await waiting.outcome);
    await harness.call("Unlock", { key });
    await harness.call("Unlock");
    await harness.call("Range", keys("\0", "\0"));
  }));

// shubhamranjan/dotnet-etcd pull request 321.
test("Lock without a lease grants one, as in etcd", () =>
  compare(async (harness) => {
    const { key } = await harness.start("Lock", { name: bytes("bare") }).outcome;
    const ID = BigInt(`0x${String(key).slice("bare/".length)}`);
    harness.transcript.push((await harness.start("LeaseTimeToLive", { ID }).outcome).grantedTTL);
    await harness.call("LeaseRevoke", { ID });
    await harness.untilQueued("bare", 0);
  }));

test("the Election methods respond as in etcd", () =>
  compare(async (harness) => {
    const name = bytes("vote");
    for (const ID of [1n, 2n, 3n]) await harness.call("LeaseGrant", { ID, TTL: 600 });
    await harness.call("Leader", { name });
    const { leader } = await harness.call("Campaign", { name, lease: 1n, value: bytes("one") });
    const observer = harness.start("Observe", { name });
    const untilSeen = (count: number) => eventually(() => assert.equal(observer.responses.length, count));
    await untilSeen(1);
    await harness.call("Campaign", { name, lease: 1n, value: bytes("one") });
    await harness.call("Campaign", { name, lease: 1n, value: bytes("again") });
    await untilSeen(2);
    await harness.call("Proclaim", { leader, value: bytes("news") });
    await untilSeen(3);
    await harness.call("Campaign", { name, lease: 404n });
    const cancelled = harness.start("Campaign", { name, lease: 3n });
    await harness.untilQueued("vote", 2);
    cancelled.cancel();
    await harness.untilQueued("vote", 1);
    const second = harness.start("Campaign", { name, lease: 2n, value: bytes("two") });
    await harness.untilQueued("vote", 2);
    await harness.call("Leader", { name });
    for (const verb of ["Proclaim", "Resign"]) {
      await harness.call(verb);
      await harness.call(verb, { leader: { lease: 1n } });
      await harness.call(verb, { leader: { ...(leader as LeaderKey), rev: 1 } });
    }
    await harness.call("Resign", { leader });
    const won = await second.outcome;
    await untilSeen(4);
    await harness.call("Proclaim", { leader, value: bytes("late") });
    await harness.call("Resign", { leader: won.leader });
    await harness.call("Leader", { name });
    await harness.call("Campaign", { name, lease: 3n, value: bytes("three") });
    await untilSeen(5);
    observer.cancel();
    harness.transcript.push(won, observer.responses);
  }));

test("calls use the caller's permissions, as in etcd", () =>
  compare(async (harness) => {
    for (const user of ["root", "ann"]) {
      await harness.call("UserAdd", { name: user, password: "secret" });
      await harness.call("RoleAdd", { name: user });
      await harness.call("UserGrantRole", { user, role: user });
    }
    const perm = { ...keys("mine/", "mine0"), permType: Permission_Type.READWRITE };
    await harness.call("RoleGrantPermission", { name: "ann", perm });
    await harness.call("LeaseGrant", { ID: 7n, TTL: 600 });
    await harness.call("AuthEnable");
    const logIn = async (name: string) =>
      String((await harness.start("Authenticate", { name, password: "secret" }).outcome).token);
    const [ann, root] = [await logIn("ann"), await logIn("root")];
    for (const token of [undefined, "made.1", ann]) {
      harness.token = token;
      for (const name of ["theirs", "mine"]) {
        const key = bytes(`${name}/7`);
        const request = { name: bytes(name), key, lease: 7n, leader: { key, rev: 1, lease: 7n } };
        for (const verb of ["Lock", "Unlock", "Campaign", "Leader", "Proclaim", "Resign"])
          await harness.call(verb, request);
      }
    }
    harness.token = root;
    await harness.call("AuthDisable");
  }));

test("the Lock and Election services, etcdctl and logctl share one queue", async () => {
  const [, endpoint] = stores.endpoints;
  using harness = new Harness(endpoint);
  const name = bytes("all");
  const [etcdctl, at] = [await etcdProgram("etcdctl"), `--endpoints=${endpoint}`];
  const { key } = await harness.call("Lock", { name });
  await using second = await startProcess(etcdctl, [at, "lock", "all"]);
  await harness.untilQueued("all", 2);
  const third = harness.start("Campaign", { name, value: bytes("third") });
  await harness.untilQueued("all", 3);
  await using fourth = await spawnBin("logctl", [at, "lock", "all"]);
  await harness.untilQueued("all", 4);
  await using fifth = await startProcess(etcdctl, [at, "elect", "all", "fifth"]);
  await harness.untilQueued("all", 5);
  const sixth = harness.start("Lock", { name });
  const queue = await harness.untilQueued("all", 6);
  const turnsHad = () =>
    [second.output(), third.responses, fourth.output(), fifth.output(), sixth.responses].filter(
      ({ length }) => length > 0,
    ).length;
  const releases = [
    () => harness.call("Unlock", { key }),
    () => second.stop(),
    () => harness.call("Resign", { leader: third.responses[0]?.leader }),
    () => fourth.stop(),
    () => fifth.stop(),
  ];
  for (const [index, release] of releases.entries()) {
    assert.equal(turnsHad(), index);
    await release();
    await eventually(() => assert.equal(turnsHad(), index + 1));
    assert.deepEqual(await harness.untilQueued("all", 5 - index), queue.slice(index + 1));
  }
});
