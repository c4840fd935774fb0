import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseRevokeRequest,
} from "../../../../store/proto/gen/rpc.ts";
import type { LeaseInvariants } from "../checks/lease-invariants.ts";
import type { CallResult } from "../runtime/caller.ts";
import { type ClientWorld, EndpointPicker } from "./client-context.ts";
import type { KvClient } from "./kv-client.ts";

const LEASE = "/etcdserverpb.Lease/";
const TIMEOUT_MS = 3000;

/** A client that repeatedly grants a lease, attaches a key, renews for a while, and revokes it or lets it expire. */
export class LeaseClient {
  readonly #world: ClientWorld;
  readonly #invariants: LeaseInvariants;
  readonly #kv: KvClient;
  readonly #members: EndpointPicker;
  #isStopped = false;
  renewed = 0;

  constructor(world: ClientWorld, invariants: LeaseInvariants, kv: KvClient) {
    this.#world = world;
    this.#invariants = invariants;
    this.#kv = kv;
    this.#members = new EndpointPicker(world);
  }

  start(): void {
    this.#run().catch((error: unknown) => this.#world.onViolation(error));
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #run(): Promise<void> {
    const { caller, rng } = this.#world;
    while (!this.#isStopped) {
      await caller.process.delay(rng.longTail(500));
      const id = this.#isStopped ? undefined : await this.#grant(2 + rng.below(4));
      if (id === undefined) continue;
      if (rng.chance(0.7)) await this.#kv.put(rng.pick(this.#world.keys), id);
      await this.#keepAlive(id, rng.below(12));
      if (rng.chance(0.3)) await this.#revoke(id);
    }
  }

  async #grant(ttl: number): Promise<bigint | undefined> {
    const requestedMs = this.#world.caller.process.nowMs;
    const request = LeaseGrantRequest.encode({ ID: 0n, TTL: ttl }).finish();
    const result = await this.#call("LeaseGrant", request);
    if (result.kind === "error") return undefined;
    const { ID, TTL } = LeaseGrantResponse.decode(Buffer.from(result.bytes));
    this.#invariants.granted(ID, requestedMs, TTL);
    return ID;
  }

  async #keepAlive(id: bigint, times: number): Promise<void> {
    const { caller, rng } = this.#world;
    for (let i = 0; i < times && !this.#isStopped; i += 1) {
      await caller.process.delay(rng.between(300, 1500));
      const requestedMs = caller.process.nowMs;
      const result = await this.#call("LeaseKeepAlive", LeaseKeepAliveRequest.encode({ ID: id }).finish());
      if (result.kind === "error") continue;
      const { TTL } = LeaseKeepAliveResponse.decode(Buffer.from(result.bytes));
      if (TTL <= 0) return;
      this.renewed += 1;
      this.#invariants.granted(id, requestedMs, TTL);
    }
  }

  async #revoke(id: bigint): Promise<void> {
    this.#invariants.revoking(id);
    await this.#call("LeaseRevoke", LeaseRevokeRequest.encode({ ID: id }).finish());
  }

  async #call(method: string, request: Uint8Array): Promise<CallResult> {
    const options = { timeoutMs: TIMEOUT_MS };
    const result = await this.#world.caller.call(this.#members.get(), LEASE + method, request, options);
    if (result.kind === "error") this.#members.change();
    return result;
  }
}
