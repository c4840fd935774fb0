import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import type { Abortable } from "../../../base/async/abort.ts";
import { CONNECT_TIMEOUT_MS } from "../kafka/connection/dial.ts";

/** The subset of `net.Socket` that kafkajs uses. kafkajs needs a socket synchronously, but our dial is asynchronous. */
export class DialedSocket extends EventEmitter {
  readonly #ended = new AbortController();
  #socket: Socket | undefined;

  /** Calls `onConnect`, or emits "error". */
  async connect(dial: (options: Abortable) => Promise<Socket>, onConnect: () => void): Promise<void> {
    try {
      this.#socket = await dial(this.#ended);
    } catch (error) {
      if (!this.#ended.signal.aborted) this.emit("error", error);
      return;
    }
    const socket = this.#socket;
    if (this.#ended.signal.aborted) return void socket.destroy();
    for (const event of ["data", "end", "error"]) socket.on(event, (value) => this.emit(event, value));
    // Otherwise kafkajs would apply its long connection timeout, which allows for DNS, to the first response.
    const onTimeout = () => socket.destroy(new Error(`no response within ${CONNECT_TIMEOUT_MS} ms`));
    socket.setTimeout(CONNECT_TIMEOUT_MS, onTimeout).once("data", () => socket.setTimeout(0));
    onConnect();
  }

  write(bytes: Buffer): void {
    this.#socket?.write(bytes);
  }

  end(): void {
    this.#ended.abort();
    this.#socket?.end();
  }

  unref(): void {
    this.#socket?.unref();
  }
}
