import type { Clock } from "../../../base/async/clock.ts";
import { StoreError } from "../../proto/errors.ts";
import type { KeyValue } from "../../proto/gen/kv.ts";
import type { RequestOp, TxnResponse } from "../../proto/gen/rpc.ts";
import type { AsUser } from "./basic-auth.ts";
import { isHiddenFrom } from "./core/change.ts";
import { type Listing, ROOT_NODE } from "./core/json.ts";
import type { Get } from "./core/key-request.ts";
import {
  chainOf,
  decodeNode,
  descendantsSpan,
  nodeKey,
  parentOf,
  subtreeSpan,
  type TreeNode,
} from "./core/layout.ts";
import { nestOps, type Read, rangesOf, readTxn } from "./core/operations.ts";
import type { Plan } from "./core/plan.ts";
import { findNode, type View } from "./core/view.ts";

/** Size of a listing's first page. Page sizes double, because the store counts the remaining keys for each page. */
const FIRST_PAGE_KEYS = 256;
/** Attempts for a listing whose revision is compacted between pages. */
const LISTING_TRIES_MAX = 3;

export interface TreeOptions {
  readonly clock: Clock;
  /** etcd `--max-txn-ops`. */
  readonly txnOpsMax: number;
}

export interface WriteOptions<Result> {
  readonly path: string;
  readonly needsChildren?: boolean;
  /** If false, the view contains only the node itself. */
  readonly needsAncestors?: boolean;
  /** Monotonic time after which no new attempt starts. */
  readonly deadlineMs: number;
  readonly plan: (view: View, nowMs: number) => Plan<Result>;
}

/** The v2 tree, accessed as one user. Methods throw V2Error and StoreError. */
export class Tree {
  readonly asUser: AsUser;
  readonly #options: TreeOptions;

  constructor(asUser: AsUser, options: TreeOptions) {
    this.asUser = asUser;
    this.#options = options;
  }

  /** Returns the key-values of each read. A local read is serializable. */
  async read(
    reads: readonly Read[],
    { isLocal }: { readonly isLocal: boolean },
  ): Promise<{ readonly revision: number; readonly found: readonly (readonly KeyValue[])[] }> {
    const request = readTxn(reads, { isLocal, opsMax: this.#options.txnOpsMax });
    const response = await this.asUser((calls) => calls.txn(request));
    return { revision: response.header?.revision ?? 0, found: rangesOf(response).map(({ kvs }) => kvs) };
  }

  async get(request: Get): Promise<Listing & { readonly revision: number }> {
    for (let tries = 1; ; tries += 1) {
      const view = await this.#view(request.path, { isLocal: !request.needsQuorum });
      const { revision } = view;
      const node = request.path === "" ? ROOT_NODE : findNode(view, request.path);
      try {
        return { revision, node, below: node.isDirectory ? await this.#list(request, revision) : [] };
      } catch (error) {
        if (!(error instanceof StoreError && error.code === "Compacted") || tries >= LISTING_TRIES_MAX)
          throw error;
      }
    }
  }

  /** An optimistic read-plan-write loop that retries on conflict until the deadline. */
  async write<Result>(options: WriteOptions<Result>): Promise<Result> {
    const { clock } = this.#options;
    const { needsChildren = false, needsAncestors = true } = options;
    let { path } = options;
    // Retries can read locally: once our transaction is applied, this member has all earlier writes.
    for (let isLocal = false; clock.monotonicMs() < options.deadlineMs; isLocal = true) {
      const view = await this.#view(path, { isLocal, needsChildren, needsAncestors });
      const plan = options.plan(view, clock.wallMs());
      const response = await this.#commit(plan);
      if (response.succeeded) return plan.resultOf(response);
      path = plan.path;
    }
    throw new StoreError("Timeout");
  }

  async #commit({ compare, ops, tombstone }: Plan<unknown>): Promise<TxnResponse> {
    const run = (all: readonly RequestOp[]) =>
      this.asUser((calls) =>
        calls.txn({ compare: [...compare], success: nestOps(all, this.#options.txnOpsMax) }),
      );
    if (tombstone === undefined) return run(ops);
    try {
      return await run([...ops, tombstone]);
    } catch (error) {
      if (!(error instanceof StoreError && error.code === "NoSpace")) throw error;
      return run(ops);
    }
  }

  async #view(
    path: string,
    options: { readonly isLocal: boolean } & Pick<WriteOptions<unknown>, "needsChildren" | "needsAncestors">,
  ): Promise<View> {
    const steps = options.needsAncestors === false ? [path] : ["", ...chainOf(path)];
    const chain: Read[] = steps.map((step) => ({ key: nodeKey(step) }));
    const child = options.needsChildren ? [{ ...descendantsSpan(path), limit: 1, keysOnly: true }] : [];
    const { revision, found } = await this.read([...chain, ...child], options);
    const nodes = found.slice(0, chain.length).flat().map(decodeNode);
    const hasChildren = (found[chain.length]?.length ?? 0) > 0;
    return { revision, nodes: new Map(nodes.map((node) => [node.path, node])), hasChildren };
  }

  /** Lists in pages. If a page ends inside a subtree that isn't listed, the next page skips that subtree. */
  async #list({ path, isRecursive }: Get, revision: number): Promise<readonly TreeNode[]> {
    const isShown = (below: string) =>
      !isHiddenFrom(path, { path: below }) && (isRecursive || parentOf(below) === path);
    const listed: TreeNode[] = [];
    const { rangeEnd, key: first } = descendantsSpan(path);
    for (let key = first, limit = FIRST_PAGE_KEYS; ; limit *= 2) {
      const { found } = await this.read([{ key, rangeEnd, limit, revision }], { isLocal: true });
      const page = found.flat().map(decodeNode);
      for (const node of page) if (isShown(node.path)) listed.push(node);
      const last = page[limit - 1];
      if (last === undefined) return listed;
      const below = chainOf(last.path).filter((step) => step.length > path.length);
      const skipped = below.find((step) => !isRecursive || !isShown(step));
      const next = Buffer.concat([last.kv.key, Buffer.from([0])]);
      const behind = skipped === undefined ? next : subtreeSpan(skipped).rangeEnd;
      key = behind.compare(next) > 0 ? behind : next;
    }
  }
}
