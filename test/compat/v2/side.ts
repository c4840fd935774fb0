import assert from "node:assert/strict";
import { type V2Body, V2Client, type V2Node, type V2Request, type V2Response } from "./v2-client.ts";

const COMPARED_HEADERS = ["content-type", "allow", "location"];
const PRESENT_HEADERS = ["x-etcd-cluster-id", "x-raft-index", "x-raft-term"];
const ORDER_NAME = /\b0{8}\d{12}\b/g;

/**
 * One of the two servers under comparison. Their indexes differ, so each is identified by the number of the write that
 * created it: `{3}` in a request is the index of the third write, and `<3>` is the name that it got by POST.
 */
export class Side {
  readonly client: V2Client;
  /** The index of each write, in order. */
  readonly #indexes: number[] = [];
  readonly #names = new Map<string, number>();

  constructor(endpoint: string) {
    this.client = new V2Client(endpoint);
  }

  get writes(): number {
    return this.#indexes.length;
  }

  /** Sends a request, and returns the parts of the response that must match on both servers. */
  async send({
    method,
    path,
    form,
  }: V2Request): Promise<{ readonly status: number; readonly body: unknown }> {
    const response = await this.client.send({
      method,
      path: this.fill(path),
      ...(form !== undefined && { form: this.fill(form) }),
    });
    const { status, headers, index } = response;
    if (!["GET", "HEAD"].includes(method) && status < 300) {
      assert.ok(index > (this.#indexes.at(-1) ?? 0), "each write has a higher index");
      this.#indexes.push(index);
      const name = method === "POST" ? response.body.node.key.split("/").at(-1) : undefined;
      if (name !== undefined) this.#names.set(name, this.writes);
    }
    return {
      status,
      ...Object.fromEntries(
        COMPARED_HEADERS.map((name) => [
          name,
          status === 301 && name === "content-type" ? "" : headers[name],
        ]),
      ),
      ...Object.fromEntries(PRESENT_HEADERS.map((name) => [name, name in headers])),
      ...("x-etcd-index" in headers && { index: this.#numberOf(index) }),
      body: this.#bodyOf(response, path.includes("sorted=true")),
    };
  }

  fill(text: string): string {
    const nameOf = (write: number) => [...this.#names].find(([, made]) => made === write)?.[0] ?? "none";
    return text
      .replace(/\{(\d+)\}/g, (_, write) => String(this.#indexes[Number(write) - 1]))
      .replace(/<(\d+)>/g, (_, write) => nameOf(Number(write)));
  }

  /** Serializes the body in its field order, with indexes mapped and times masked. */
  normalize(body: V2Body, isSorted = true): string {
    return JSON.stringify(body, (name, value) => {
      if (/^(?:modifiedIndex|createdIndex|index)$/.test(name)) return this.#numberOf(value);
      if (name === "expiration") return Number.isNaN(Date.parse(value)) ? value : "a time";
      // The tests use TTLs of whole hours.
      if (name === "ttl") return Math.round(value / 3_600);
      if (name === "key") return this.#withNames(value);
      if (name === "cause") return this.#causeOf(value, body);
      if (name === "nodes" && !isSorted)
        return value.toSorted((one: V2Node, other: V2Node) => (one.key < other.key ? -1 : 1));
      return value;
    });
  }

  #bodyOf({ status, headers, text, body }: V2Response, isSorted: boolean): string {
    if (status === 301) return "";
    return headers["content-type"] === "application/json" && text !== ""
      ? this.normalize(body, isSorted)
      : text;
  }

  #causeOf(cause: string, { errorCode }: V2Body): string {
    if (errorCode !== 101) return this.#withNames(cause);
    return cause.replace(
      /\[(\d+) != (\d+)\]/,
      (_, requested, found) => `[${this.#numberOf(Number(requested))} != ${this.#numberOf(Number(found))}]`,
    );
  }

  #withNames(text: string): string {
    return text.replace(ORDER_NAME, (name) => `<${this.#names.get(name)}>`);
  }

  /** An index that no write created is not mapped, so it shows up as a difference unless it is 0. */
  #numberOf(index: number): string {
    const at = this.#indexes.lastIndexOf(index);
    return at < 0 ? String(index) : `{${at + 1}}`;
  }
}
