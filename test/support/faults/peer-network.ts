import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { FrameDecoder } from "../../../store/peer/frame.ts";
import { decodeHello, HANDSHAKE_BYTES_MAX } from "../../../store/peer/handshake.ts";

/** A one-way link between two members. */
export interface PeerLink {
  readonly from: string;
  readonly to: string;
}

interface Connection {
  readonly link: PeerLink;
  /** Both sockets, or only the dialler's if the link was already cut when it connected. */
  readonly sockets: readonly Socket[];
}

/**
 * The network between store members: a TCP proxy in front of each peer listener, which identifies the dialler by its
 * hello frame. A link carries the connections that `from` dialled, and therefore the messages in one direction. A cut
 * link stalls silently, as with packet loss.
 */
export class PeerNetwork implements AsyncDisposable {
  readonly #servers = new Map<string, Server>();
  readonly #nameByUrl = new Map<string, string>();
  readonly #connections = new Set<Connection>();
  readonly #unidentified = new Set<Socket>();
  #cut: readonly PeerLink[] = [];

  /** Starts a proxy for the member that listens at `target`. Returns the URL to advertise. */
  async add(name: string, target: string): Promise<string> {
    const server = createServer((socket) => this.#accept(socket, name, target));
    server.listen(0, "127.0.0.1");
    await once(server, "listening");
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    this.#servers.set(name, server);
    this.#nameByUrl.set(url, name);
    return url;
  }

  /** Cuts exactly these links. Stalled connections on all other links resume. */
  cut(links: readonly PeerLink[]): void {
    this.#cut = links;
    for (const connection of this.#connections) {
      const isCut = this.#isCut(connection.link);
      for (const socket of connection.sockets) {
        if (isCut) socket.pause();
        else if (connection.sockets.length === 1) socket.destroy();
        else socket.resume();
      }
    }
  }

  heal(): void {
    this.cut([]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { sockets } of this.#connections) for (const socket of sockets) socket.destroy();
    for (const socket of this.#unidentified) socket.destroy();
    for (const server of this.#servers.values()) {
      server.close();
      await once(server, "close");
    }
  }

  #isCut({ from, to }: PeerLink): boolean {
    return this.#cut.some((link) => link.from === from && link.to === to);
  }

  #accept(dialler: Socket, to: string, target: string): void {
    const decoder = new FrameDecoder(HANDSHAKE_BYTES_MAX);
    const head: Buffer[] = [];
    this.#unidentified.add(dialler);
    dialler.setNoDelay(true);
    dialler.on("error", () => dialler.destroy());
    dialler.on("close", () => this.#unidentified.delete(dialler));
    dialler.on("data", (chunk: Buffer) => {
      head.push(chunk);
      decoder.push(chunk);
      const frame = decoder.next();
      if (frame === undefined) return;
      dialler.removeAllListeners("data");
      dialler.pause();
      this.#unidentified.delete(dialler);
      const { peerUrls } = decodeHello(frame);
      const link = { from: this.#nameByUrl.get(peerUrls[0] ?? "") ?? "", to };
      this.#forward(dialler, { link, target, head: Buffer.concat(head) });
    });
  }

  #forward(
    dialler: Socket,
    { link, target, head }: { readonly link: PeerLink; readonly target: string; readonly head: Buffer },
  ): void {
    if (this.#isCut(link)) {
      this.#add({ link, sockets: [dialler] });
      return;
    }
    const { hostname, port } = new URL(target);
    const listener = connect(Number(port), hostname);
    listener.setNoDelay(true);
    listener.write(head);
    pass(dialler, listener);
    pass(listener, dialler);
    this.#add({ link, sockets: [dialler, listener] });
    dialler.resume();
  }

  #add(connection: Connection): void {
    this.#connections.add(connection);
    for (const socket of connection.sockets) {
      socket.on("close", () => {
        this.#connections.delete(connection);
        // A close does not cross a cut link either.
        if (this.#isCut(connection.link)) return;
        for (const other of connection.sockets) other.destroy();
      });
    }
  }
}

function pass(from: Socket, to: Socket): void {
  from.on("data", (chunk) => {
    if (!to.write(chunk)) {
      from.pause();
      to.once("drain", () => from.resume());
    }
  });
  from.on("error", () => from.destroy());
}
