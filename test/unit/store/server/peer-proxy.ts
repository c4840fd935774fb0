import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { FrameDecoder } from "../../../../store/peer/frame.ts";
import { decodeHello, HANDSHAKE_BYTES_MAX, type Hello } from "../../../../store/peer/handshake.ts";

/** A proxied connection. Its hello identifies the dialler. */
interface ProxiedConnection {
  readonly hello: Hello;
  readonly end: () => void;
}

/** A TCP proxy in front of a member's peer port, with which a test creates partitions. */
export class PeerProxy implements AsyncDisposable {
  readonly #server: Server;
  readonly #port: number;
  readonly #connections = new Set<ProxiedConnection>();
  readonly #sockets = new Set<Socket>();
  #mayPass: (hello: Hello) => boolean = () => true;

  private constructor(port: number) {
    this.#port = port;
    this.#server = createServer((socket) => this.#join(socket));
  }

  /** `port` is the member's real peer port. */
  static async start(port: number): Promise<PeerProxy> {
    const proxy = new PeerProxy(port);
    proxy.#server.listen(0, "127.0.0.1");
    await once(proxy.#server, "listening");
    return proxy;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Closes every current and future connection that `mayPass` rejects. */
  allow(mayPass: (hello: Hello) => boolean): void {
    this.#mayPass = mayPass;
    for (const { hello, end } of this.#connections) if (!mayPass(hello)) end();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const socket of this.#sockets) socket.destroy();
    this.#server.close();
    await once(this.#server, "close");
  }

  #join(dialler: Socket): void {
    const listener = connect(this.#port, "127.0.0.1");
    const decoder = new FrameDecoder(HANDSHAKE_BYTES_MAX);
    let connection: ProxiedConnection | undefined;
    const end = () => {
      dialler.destroy();
      listener.destroy();
      if (connection !== undefined) this.#connections.delete(connection);
    };
    for (const socket of [dialler, listener]) {
      socket.setNoDelay(true);
      this.#sockets.add(socket);
      socket.on("error", end);
      socket.on("close", () => {
        this.#sockets.delete(socket);
        end();
      });
    }
    listener.on("data", (chunk) => dialler.write(chunk));
    dialler.on("data", (chunk: Buffer) => {
      if (connection === undefined) {
        decoder.push(Buffer.from(chunk));
        const frame = decoder.next();
        if (frame === undefined) return void listener.write(chunk);
        connection = { hello: decodeHello(frame), end };
        this.#connections.add(connection);
        if (!this.#mayPass(connection.hello)) return end();
      }
      listener.write(chunk);
    });
  }
}
