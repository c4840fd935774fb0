import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";

/** A TCP proxy that can close connections, stall them silently, or drop responses. */
export class TcpProxy implements AsyncDisposable {
  /** Drops responses while connections stay open. */
  isMute = false;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #target: string;
  #hanging = false;
  #refusing = false;
  #accepted = 0;
  #closedByClient = 0;

  private constructor(target: string) {
    this.#target = target;
    this.#server = createServer((client) => this.#accept(client));
  }

  /** Listens on a free port unless one is given. `target` is a URL with host and port. */
  static async start(target: string, options: { readonly port?: number } = {}): Promise<TcpProxy> {
    const proxy = new TcpProxy(target);
    proxy.#server.listen(options.port ?? 0, "127.0.0.1");
    await once(proxy.#server, "listening");
    return proxy;
  }

  get endpoint(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** The number of connections accepted so far. */
  get accepted(): number {
    return this.#accepted;
  }

  /** The number of client connections that have closed. */
  get closedByClient(): number {
    return this.#closedByClient;
  }

  /** Where new connections go. */
  set target(endpoint: string) {
    this.#target = endpoint;
  }

  /** Closes all connections. With `refuse`, new ones are also closed as soon as they are accepted. */
  cut(options: { readonly refuse?: boolean } = {}): void {
    this.#refusing = options.refuse ?? false;
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Silently stops forwarding. */
  hang(): void {
    this.#hanging = true;
    for (const socket of this.#sockets) socket.pause();
  }

  /** Accepts new connections again, and resumes stalled ones. */
  heal(): void {
    this.#hanging = false;
    this.#refusing = false;
    for (const socket of this.#sockets) socket.resume();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // `refuse` also closes connections that are still in the kernel's accept queue.
    this.cut({ refuse: true });
    this.#server.close();
    await once(this.#server, "close");
  }

  #accept(client: Socket): void {
    this.#accepted += 1;
    if (this.#refusing) {
      client.destroy();
      return;
    }
    const { hostname, port } = new URL(this.#target);
    const server = connect(Number(port), hostname);
    client.on("close", () => {
      this.#closedByClient += 1;
    });
    this.#link(client, (chunk) => server.write(chunk), server);
    this.#link(
      server,
      (chunk) => {
        if (!this.isMute) client.write(chunk);
      },
      client,
    );
  }

  #link(from: Socket, pass: (chunk: Buffer) => void, to: Socket): void {
    this.#sockets.add(from);
    from.setNoDelay(true);
    from.on("data", pass);
    from.on("error", () => to.destroy());
    from.on("close", () => {
      this.#sockets.delete(from);
      to.destroy();
    });
    if (this.#hanging) from.pause();
  }
}
