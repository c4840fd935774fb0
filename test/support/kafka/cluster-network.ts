import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";

/** A request starts with its size, API key, API version and correlation ID, followed by the client ID's length. */
const CLIENT_ID_LENGTH_AT = 12;
const CLIENT_ID_AT = 14;

/** Node `nodeId` advertises the proxy's `port`, and listens on `targetPort`. */
export interface Route {
  readonly nodeId: number;
  readonly port: number;
  readonly targetPort: number;
}

/**
 * Proxies the traffic between the nodes of a Kafka cluster. All nodes connect from 127.0.0.1, so the caller is
 * identified by the client ID of its first request: `2`, `raft-client-2` or `broker-2-fetcher-0`.
 */
export class ClusterNetwork implements AsyncDisposable {
  readonly #servers: Server[] = [];
  /** Maps each socket to the node IDs at both ends of its connection. */
  readonly #sockets = new Map<Socket, readonly number[]>();
  readonly #isolated = new Set<number>();

  async open(route: Route): Promise<void> {
    const server = createServer((caller) => this.#accept(caller, route));
    this.#servers.push(server);
    await once(server.listen(route.port, "127.0.0.1"), "listening");
  }

  /** Silently drops all traffic to and from this node. */
  isolate(nodeId: number): void {
    this.#isolated.add(nodeId);
  }

  /** Reconnects the node. Its existing connections are closed, because they have lost bytes. */
  heal(nodeId: number): void {
    if (!this.#isolated.delete(nodeId)) return;
    for (const [socket, ends] of this.#sockets) if (ends.includes(nodeId)) socket.destroy();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = this.#servers.splice(0).map((server) => once(server.close(), "close"));
    for (const socket of this.#sockets.keys()) socket.destroy();
    await Promise.all(closed);
  }

  #accept(caller: Socket, route: Route): void {
    this.#track(caller);
    let head = Buffer.alloc(0);
    const onHead = (chunk: Buffer): void => {
      head = Buffer.concat([head, chunk]);
      const clientId = clientIdOf(head);
      if (clientId === undefined) return;
      caller.off("data", onHead);
      const ends = [Number(/\d+/.exec(clientId)?.[0]), route.nodeId];
      const called = connect(route.targetPort, "127.0.0.1");
      this.#track(called);
      this.#link({ from: caller, to: called }, ends);
      this.#link({ from: called, to: caller }, ends);
      if (this.#isConnected(ends)) called.write(head);
    };
    caller.on("data", onHead);
  }

  #track(socket: Socket): void {
    this.#sockets.set(socket, []);
    socket.setNoDelay(true);
    socket.on("error", () => socket.destroy());
    socket.on("close", () => this.#sockets.delete(socket));
  }

  #link({ from, to }: { readonly from: Socket; readonly to: Socket }, ends: readonly number[]): void {
    this.#sockets.set(from, ends);
    from.on("data", (chunk: Buffer) => {
      if (this.#isConnected(ends)) to.write(chunk);
    });
    from.on("close", () => to.destroy());
  }

  #isConnected(ends: readonly number[]): boolean {
    return !ends.some((nodeId) => this.#isolated.has(nodeId));
  }
}

/** Returns undefined until enough of the request has arrived. */
function clientIdOf(head: Buffer): string | undefined {
  if (head.length < CLIENT_ID_AT) return undefined;
  const end = CLIENT_ID_AT + head.readInt16BE(CLIENT_ID_LENGTH_AT);
  return head.length < end ? undefined : head.toString("utf8", CLIENT_ID_AT, end);
}
