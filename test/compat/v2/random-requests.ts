import type { Random } from "../../../base/random.ts";
import type { V2Request } from "./v2-client.ts";

/** Few names, so that requests collide. Some sort just before or after the slash, and one is hidden. */
const NAMES = ["a", "a", "a", "b", "b", "a-", "a0", "_h", "%C3%BC%20%3F"];
const VALUES = ["x", "x", "y", "", "%3C%26%22%0A+%E2%82%AC", "dir+%7B%7D%0A", "%FF%00"];
const TRUE = ["true", "true", "true", "1", "T"];
const INVALID_FIELDS = [
  ...[
    "prevIndex",
    "waitIndex",
    "ttl",
    "recursive",
    "sorted",
    "wait",
    "dir",
    "quorum",
    "stream",
    "prevExist",
    "refresh",
    "noValueOnSuccess",
  ].flatMap((name) => [`${name}=no`, `${name}=`, `${name}=-1`]),
  ...[
    "prevValue=",
    "value=%zz",
    "value=%4",
    "a=1;b=2",
    "prevIndex=18446744073709551616",
    "prevIndex=18446744073709551615",
    "unknown",
    "refresh=true",
  ],
];

/** What earlier responses have revealed, in the notation of side.ts. */
export interface Known {
  readonly writes: number;
  /** Nodes from recent responses. */
  readonly nodes: readonly { readonly key: string; readonly modifiedIndex: string }[];
}

/** Generates valid and invalid requests of every kind. No TTL expires during a test. */
export class RandomRequests {
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
  }

  path(): string {
    return Array.from(
      { length: this.pick([0, 1, 1, 1, 1, 2, 2, 2, 2, 2, 3, 3, 4]) },
      () => `/${this.pick(NAMES)}`,
    ).join("");
  }

  next({ writes, nodes }: Known): V2Request {
    const method = this.pick([
      "GET",
      "GET",
      "GET",
      "HEAD",
      "PUT",
      "PUT",
      "PUT",
      "PUT",
      "PUT",
      "PUT",
      "POST",
      "DELETE",
      "DELETE",
      "DELETE",
    ]);
    const known = this.chance(0.5) ? this.pick(nodes) : undefined;
    const key = known?.key.replace(/[^\w/<>-]/gu, encodeURIComponent) ?? this.path();
    const index =
      known !== undefined && this.chance(0.7)
        ? known.modifiedIndex
        : `{${1 + Math.floor(this.#random.next() * writes)}}`;
    const isRefresh = this.chance(0.15);
    const chances: readonly (readonly [number, string])[] = [
      [isRefresh ? 0.05 : 0.75, `value=${this.pick(VALUES)}`],
      [isRefresh ? 1 : 0, "refresh=true"],
      [isRefresh ? 0.95 : 0.3, `ttl=${this.pick([3_600, 7_200, 36_000])}`],
      [method === "DELETE" ? 0.4 : 0.2, `dir=${this.pick(TRUE)}`],
      [0.35, `recursive=${this.pick([...TRUE, "false"])}`],
      [0.3, `prevExist=${this.pick(["true", "true", "false"])}`],
      [0.15, `prevValue=${this.pick(VALUES)}`],
      [0.15, `prevIndex=${this.chance(0.1) ? 0 : index}`],
      [0.2, "quorum=true"],
      // The response to a POST is needed to learn the generated name.
      [method === "POST" ? 0 : 0.1, "noValueOnSuccess=true"],
      [method === "GET" ? 0 : 0.01, "wait=true"],
      [0.05, this.pick(INVALID_FIELDS)],
      [0.02, this.pick(INVALID_FIELDS)],
    ];
    const fields = chances.filter(([chance]) => this.chance(chance)).map(([, field]) => field);
    const hasForm = method === "PUT" || method === "POST";
    const { form = [], query = [] } = Object.groupBy(fields, () =>
      hasForm && this.chance(0.6) ? "form" : "query",
    );
    if (this.chance(0.5)) query.unshift("sorted=true");
    const path = `/v2/keys${key}${this.chance(0.1) ? "/" : ""}?${query.join("&")}`;
    return { method, path, ...(hasForm && { form: form.join("&") }) };
  }

  chance(share: number): boolean {
    return this.#random.next() < share;
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[Math.floor(this.#random.next() * items.length)] as Item;
  }
}
