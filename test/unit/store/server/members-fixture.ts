import assert from "node:assert/strict";
import path from "node:path";
import { Client, credentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import { pino } from "pino";
import { systemClock } from "../../../../base/async/clock.ts";
import { nodeDisk } from "../../../../base/fs/node-disk.ts";
import { systemRandom } from "../../../../base/random.ts";
import { loadStoreConfig } from "../../../../conf/store/load.ts";
import {
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  StatusRequest,
  StatusResponse,
} from "../../../../store/proto/gen/rpc.ts";
import { StoreServer } from "../../../../store/server/store-server.ts";
import { eventually, freePort, temporaryFolder } from "../../../support/process.ts";
import { PeerProxy } from "./peer-proxy.ts";

interface RequestType<Request> {
  encode(message: Request): { finish(): Buffer };
  fromPartial(fields: object): Request;
}

interface ResponseType<Response> {
  decode(bytes: Uint8Array): Response;
}

export type Types<Request, Response> = readonly [RequestType<Request>, ResponseType<Response>];

export interface CallOptions {
  readonly metadata?: Readonly<Record<string, string>>;
  readonly timeoutMs?: number;
}

export interface MembersOptions {
  readonly size?: number;
  readonly heartbeatMs?: number;
  readonly electionMs?: number;
  /** Extra flags for every member. */
  readonly flags?: readonly string[];
  /** Prints the members' logs. */
  readonly isVerbose?: boolean;
}

const START_MS = 30_000;

/** One member of a {@link MembersFixture}. It keeps its client port and data across restarts. */
export class FixtureMember {
  readonly name: string;
  readonly peerProxy: PeerProxy;
  /** Its log messages, across restarts. */
  readonly logged: string[] = [];
  readonly #argv: readonly string[];
  readonly #env: Readonly<Record<string, string>>;
  readonly #clientPort: number;
  readonly #isVerbose: boolean;
  #server: StoreServer | undefined;
  #client: Client | undefined;

  constructor(options: {
    readonly name: string;
    readonly peerProxy: PeerProxy;
    readonly argv: readonly string[];
    readonly env?: Readonly<Record<string, string>>;
    readonly clientPort: number;
    readonly isVerbose: boolean;
  }) {
    this.name = options.name;
    this.peerProxy = options.peerProxy;
    this.#argv = options.argv;
    this.#env = options.env ?? {};
    this.#clientPort = options.clientPort;
    this.#isVerbose = options.isVerbose;
  }

  /** The value of --data-dir. */
  get dataFolder(): string {
    const flag = "--data-dir=";
    return this.#argv.find((text) => text.startsWith(flag))?.slice(flag.length) ?? "";
  }

  get endpoint(): string {
    return `http://127.0.0.1:${this.#clientPort}`;
  }

  get isRunning(): boolean {
    return this.#server !== undefined;
  }

  get server(): StoreServer {
    assert.ok(this.#server !== undefined, `${this.name} is running`);
    return this.#server;
  }

  get replica(): StoreServer["replica"] {
    return this.server.replica;
  }

  get id(): bigint {
    return this.replica.memberId;
  }

  get isLeader(): boolean {
    return this.#server?.replica.status.role === "leader";
  }

  async start(): Promise<void> {
    const command = loadStoreConfig(this.#argv, this.#env);
    assert.ok(command.kind === "run");
    const { settings } = command;
    this.#server = await StoreServer.open({
      settings,
      disk: nodeDisk,
      clock: systemClock,
      random: systemRandom,
      logger: pino({ base: { member: this.name } }, { write: (line) => this.#log(line) }),
      onRemoved: () => undefined,
      onFatal: (error) => assert.fail(error instanceof Error ? error : String(error)),
    });
    await this.#server.listen(settings);
    this.#client = new Client(`127.0.0.1:${this.#clientPort}`, credentials.createInsecure(), {
      "grpc.max_receive_message_length": -1,
      "grpc.max_send_message_length": -1,
      "grpc.enable_retries": 0,
    });
  }

  /** Creates an empty member at this stopped member's addresses. `env` holds the variables that `member add` prints. */
  replacement(env: Readonly<Record<string, string>>): FixtureMember {
    const { name, peerProxy } = this;
    const kept = this.#argv.filter((flag) => !/^--(data-dir|initial-cluster)=/.test(flag));
    const argv = [...kept, `--data-dir=${path.join(temporaryFolder(name), "data")}`];
    return new FixtureMember({
      name,
      peerProxy,
      argv,
      env,
      clientPort: this.#clientPort,
      isVerbose: this.#isVerbose,
    });
  }

  /** Shuts down gracefully. A leader transfers leadership first. */
  async stop(): Promise<void> {
    const server = this.#server;
    this.#server = undefined;
    this.#client?.close();
    await server?.close();
  }

  /** `method` is a name such as "KV/Put". Rejects with grpc-js's ServiceError. */
  call<Request, Response>(
    method: string,
    [requestType, responseType]: Types<Request, Response>,
    request: object = {},
    { metadata = {}, timeoutMs = 20_000 }: CallOptions = {},
  ): Promise<Response> {
    const { promise, resolve, reject } = Promise.withResolvers<Response>();
    this.#open().makeUnaryRequest(
      `/etcdserverpb.${method}`,
      (message: Request) => requestType.encode(message).finish(),
      (bytes: Buffer) => responseType.decode(bytes),
      requestType.fromPartial(request),
      metadataOf(metadata),
      { deadline: Date.now() + timeoutMs },
      (error, response) => (error === null && response !== undefined ? resolve(response) : reject(error)),
    );
    return promise;
  }

  /** Opens a bidirectional stream. */
  stream<Request, Response>(
    method: string,
    types: Types<Request, Response>,
    { metadata = {} }: CallOptions = {},
  ): FixtureStream<Request, Response> {
    return new FixtureStream(this.#open(), method, types, metadataOf(metadata));
  }

  put(key: string, value = "", options: CallOptions = {}): Promise<PutResponse> {
    const fields = { key: Buffer.from(key), value: Buffer.from(value) };
    return this.call("KV/Put", [PutRequest, PutResponse], fields, options);
  }

  /** Returns the value, or undefined if the key does not exist. */
  async get(key: string, fields: object = {}, options: CallOptions = {}): Promise<string | undefined> {
    const request = { key: Buffer.from(key), ...fields };
    const { kvs } = await this.call("KV/Range", [RangeRequest, RangeResponse], request, options);
    return kvs[0] && Buffer.from(kvs[0].value).toString();
  }

  status(): Promise<StatusResponse> {
    return this.call("Maintenance/Status", [StatusRequest, StatusResponse]);
  }

  #log(line: string): void {
    this.logged.push(JSON.parse(line).msg);
    if (this.#isVerbose) process.stderr.write(line);
  }

  #open(): Client {
    assert.ok(this.#client !== undefined && this.isRunning, `${this.name} is running`);
    return this.#client;
  }
}

/** The client side of a gRPC stream. */
export class FixtureStream<Request, Response> implements Disposable {
  /** Resolves with the final status. */
  readonly ended: Promise<{ readonly code: number; readonly details: string }>;
  readonly #call;
  readonly #request: RequestType<Request>;
  readonly #waiting: Response[] = [];
  #wake: () => void = () => undefined;
  #isOver = false;

  constructor(client: Client, method: string, types: Types<Request, Response>, metadata: Metadata) {
    const [requestType, responseType] = types;
    this.#request = requestType;
    this.#call = client.makeBidiStreamRequest(
      `/etcdserverpb.${method}`,
      (message: Request) => requestType.encode(message).finish(),
      (bytes: Buffer) => responseType.decode(bytes),
      metadata,
    );
    this.#call.on("data", (response: Response) => {
      this.#waiting.push(response);
      this.#wake();
    });
    // The "status" event reports the same error.
    this.#call.on("error", (_: ServiceError) => undefined);
    this.ended = new Promise((resolve) => {
      this.#call.on("status", ({ code, details }) => {
        this.#isOver = true;
        this.#wake();
        resolve({ code, details });
      });
    });
  }

  send(fields: object): void {
    this.#call.write(this.#request.fromPartial(fields));
  }

  /** Waits for the next response, limited only by the test's timeout. Returns undefined after the stream ends. */
  async next(): Promise<Response | undefined> {
    for (;;) {
      const response = this.#waiting.shift();
      if (response !== undefined) return response;
      if (this.#isOver) return undefined;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  [Symbol.dispose](): void {
    this.#call.cancel();
  }
}

/** An in-process cluster on the real disk and loopback, whose members a test can stop and partition. */
export class MembersFixture implements AsyncDisposable {
  members: readonly FixtureMember[];
  readonly #partitioned = new Set<bigint>();

  private constructor(members: readonly FixtureMember[]) {
    this.members = members;
  }

  /** Starts the members, and waits until all follow one leader. */
  static async open(options: MembersOptions = {}): Promise<MembersFixture> {
    const { size = 3, heartbeatMs = 50, electionMs = 500, flags = [], isVerbose = false } = options;
    const names = Array.from({ length: size }, (_, index) => `m${index + 1}`);
    const addresses = await Promise.all(
      names.map(async (name) => {
        const peerPort = await freePort();
        return { name, peerPort, clientPort: await freePort(), peerProxy: await PeerProxy.start(peerPort) };
      }),
    );
    const cluster = addresses.map(({ name, peerProxy }) => `${name}=${peerProxy.url}`).join(",");
    const members = addresses.map(({ name, peerPort, clientPort, peerProxy }) => {
      const url = `http://127.0.0.1:${clientPort}`;
      const argv = [
        `--name=${name}`,
        `--data-dir=${path.join(temporaryFolder(name), "data")}`,
        `--listen-client-urls=${url}`,
        `--advertise-client-urls=${url}`,
        `--listen-peer-urls=http://127.0.0.1:${peerPort}`,
        `--initial-advertise-peer-urls=${peerProxy.url}`,
        `--initial-cluster=${cluster}`,
        `--heartbeat-interval=${heartbeatMs}`,
        `--election-timeout=${electionMs}`,
        ...flags,
      ];
      return new FixtureMember({ name, peerProxy, argv, clientPort, isVerbose });
    });
    const fixture = new MembersFixture(members);
    await Promise.all(members.map((member) => member.start()));
    await fixture.leader();
    return fixture;
  }

  /** Starts a replacement for a stopped member. See {@link FixtureMember.replacement}. */
  async replace(member: FixtureMember, env: Readonly<Record<string, string>>): Promise<FixtureMember> {
    const replacement = member.replacement(env);
    this.members = this.members.map((one) => (one === member ? replacement : one));
    await replacement.start();
    return replacement;
  }

  get running(): readonly FixtureMember[] {
    return this.members.filter(({ isRunning }) => isRunning);
  }

  /** Returns the leader once every running member outside the partition follows it. */
  leader(): Promise<FixtureMember> {
    return eventually(
      () => {
        const others = this.running.filter(({ id }) => !this.#partitioned.has(id));
        const leader = others.find(({ isLeader }) => isLeader);
        assert.ok(leader !== undefined, "one leads");
        for (const { name, replica } of others) {
          assert.equal(replica.status.leader, leader.id, `${name} follows ${leader.name}`);
          assert.ok(
            replica.state.appliedIndex > 0 && replica.state.appliedTerm === leader.replica.status.term,
          );
        }
        return leader;
      },
      { timeoutMs: START_MS },
    );
  }

  async followers(): Promise<readonly FixtureMember[]> {
    const leader = await this.leader();
    return this.running.filter((member) => member !== leader && !this.#partitioned.has(member.id));
  }

  /**
   * Blocks Raft messages between these members and the others, in both directions. Peer calls do not identify the
   * caller, so only calls to these members are blocked.
   */
  partition(...members: readonly FixtureMember[]): void {
    for (const { id } of members) this.#partitioned.add(id);
    this.#applyPartition();
  }

  heal(): void {
    this.#partitioned.clear();
    this.#applyPartition();
  }

  #applyPartition(): void {
    for (const member of this.members) {
      member.peerProxy.allow(({ kind, from, to }) =>
        kind === "call"
          ? !member.isRunning || !this.#partitioned.has(member.id)
          : this.#partitioned.has(from) === this.#partitioned.has(to),
      );
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // Stop concurrently, or the last members would wait for a leadership transfer that cannot succeed.
    await Promise.all(this.members.map((member) => member.stop()));
    await Promise.all(this.members.map(({ peerProxy }) => peerProxy[Symbol.asyncDispose]()));
  }
}

function metadataOf(fields: Readonly<Record<string, string>>): Metadata {
  const metadata = new Metadata();
  for (const [key, value] of Object.entries(fields)) metadata.set(key, value);
  return metadata;
}
