import { once } from "node:events";
import { Agent, type IncomingHttpHeaders, type IncomingMessage, request } from "node:http";
import { createInterface } from "node:readline";
import { type Logstore, startLogstore } from "../../support/etcd/logstore.ts";
import { oldEtcdctl } from "../../support/etcd/old-etcd.ts";
import { type RunResult, temporaryFolder } from "../../support/process.ts";

export interface V2Node {
  readonly key: string;
  readonly value?: string;
  readonly dir?: boolean;
  readonly expiration?: string;
  readonly ttl?: number;
  readonly nodes?: readonly V2Node[];
  readonly modifiedIndex: number;
  readonly createdIndex: number;
}

/** An event or an error. A test reads the fields of the kind that it expects. */
export interface V2Body {
  readonly action: string;
  readonly node: V2Node;
  readonly prevNode?: V2Node;
  readonly errorCode?: number;
  readonly cause?: string;
}

export interface V2Response {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
  readonly body: V2Body;
  /** X-Etcd-Index. */
  readonly index: number;
}

export interface V2Request {
  readonly method: string;
  /** Includes the query. It is sent without normalization. */
  readonly path: string;
  readonly form?: string;
}

/** A long-poll watch whose response headers have arrived. */
export interface Waiter extends Disposable {
  readonly status: number;
  /** The events received so far. */
  readonly events: readonly V2Body[];
  readonly hasEnded: boolean;
}

const agent = new Agent({ keepAlive: true, timeout: 20_000 });

export function startV2Store(args: readonly string[] = []): Promise<Logstore> {
  return startLogstore({ folder: temporaryFolder("v2"), args: ["--enable-v2", ...args] });
}

/** Runs etcdctl 3.4 with timeouts that are long enough for a busy machine. */
export function v2ctl(endpoint: string, args: readonly string[]): Promise<RunResult> {
  return oldEtcdctl(endpoint, ["--timeout=30s", "--total-timeout=30s", ...args]);
}

/** A v2 client for one server. Each method's `key` is the path after /v2/keys. */
export class V2Client {
  readonly #endpoint: string;
  readonly #login: string | undefined;

  /** `login` is `name:password`. */
  constructor(endpoint: string, login?: string) {
    this.#endpoint = endpoint;
    this.#login = login;
  }

  get(key: string): Promise<V2Response> {
    return this.send({ method: "GET", path: `/v2/keys${key}` });
  }

  put(key: string, form = ""): Promise<V2Response> {
    return this.send({ method: "PUT", path: `/v2/keys${key}`, form });
  }

  post(key: string, form = ""): Promise<V2Response> {
    return this.send({ method: "POST", path: `/v2/keys${key}`, form });
  }

  delete(key: string): Promise<V2Response> {
    return this.send({ method: "DELETE", path: `/v2/keys${key}` });
  }

  async send(message: V2Request): Promise<V2Response> {
    const response = await this.#open(message);
    const text = Buffer.concat(await response.toArray()).toString();
    const { statusCode: status = 0, headers } = response;
    const body = headers["content-type"] === "application/json" && text !== "" ? JSON.parse(text) : {};
    return { status, headers, text, body, index: Number(headers["x-etcd-index"]) };
  }

  /** `key` includes the query, with `wait=true`. */
  async wait(key: string): Promise<Waiter> {
    const response = await this.#open({ method: "GET", path: `/v2/keys${key}` });
    const events: V2Body[] = [];
    const waiter = {
      status: response.statusCode ?? 0,
      events,
      hasEnded: false,
      [Symbol.dispose]: () => void response.destroy(),
    };
    const end = () => Object.assign(waiter, { hasEnded: true });
    createInterface({ input: response })
      .on("line", (line) => events.push(JSON.parse(line)))
      .on("error", end)
      .on("close", end);
    return waiter;
  }

  async #open({ method, path, form }: V2Request): Promise<IncomingMessage> {
    const headers = form === undefined ? {} : { "content-type": "application/x-www-form-urlencoded" };
    const sent = request(this.#endpoint, { method, path, headers, agent, auth: this.#login });
    const [response] = await once(sent.end(form), "response");
    return response;
  }
}

/** Each event as `action key`. */
export function summaryOf({ events }: Pick<Waiter, "events">): string[] {
  return events.map(({ action, node }) => `${action} ${node.key}`);
}
