import { invariant } from "../../../../base/invariant.ts";
import { Cancellation } from "../../../replica/cancellation.ts";
import type { Requests, StreamHandler } from "../../rpc/service.ts";
import type { Call, Exchange } from "./call.ts";

const WRITABLE = Promise.resolve();

/** A pending read of the next request. */
interface Reader {
  resolve(result: IteratorResult<Uint8Array>): void;
  reject(reason: unknown): void;
}

/** Runs a streaming handler and serves as its request iterator. A generator would use far more memory per idle watch. */
export class StreamExchange implements Exchange, Requests, AsyncIterableIterator<Uint8Array> {
  readonly #call: Call;
  #reader: Reader | undefined;
  #drain: PromiseWithResolvers<void> | undefined;
  #isDecompressing = false;

  constructor(call: Call) {
    this.#call = call;
  }

  run(handle: StreamHandler): void {
    const fail = (error: unknown) => this.#call.fail("stream", error);
    const succeed = () => {
      try {
        this.#call.succeed("stream");
      } catch (error) {
        fail(error);
      }
    };
    try {
      handle(this, (message) => this.#respond(message), this.#call).then(succeed, fail);
    } catch (error) {
      fail(error);
    }
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Rejects with the signal's reason if the call has ended. */
  next(): Promise<IteratorResult<Uint8Array>> {
    const reader = Promise.withResolvers<IteratorResult<Uint8Array>>();
    this.#read(reader);
    return reader.promise;
  }

  each(handle: (request: Uint8Array) => Promise<void>): Promise<void> {
    return new Promise((resolve, reject) => {
      const read = () => this.#read(reader);
      const reader: Reader = {
        resolve: ({ done, value }) => (done ? resolve() : void handle(value).then(read, reject)),
        reject,
      };
      read();
    });
  }

  onRequestBytes(): void {
    if (this.#reader === undefined || this.#isDecompressing) return;
    const call = this.#call;
    if (!call.wantMessage()) {
      if (call.stream.hasRequestEnded) this.#resolveRead({ done: true, value: undefined });
    } else if (call.receiveBuffer.isCompressed) {
      this.#isDecompressing = true;
      call.decompressNext((value) => this.#resolveRead({ done: false, value }));
    } else this.#resolveRead({ done: false, value: call.receiveBuffer.take() });
  }

  onDrain(): void {
    this.#drain?.resolve();
    this.#drain = undefined;
  }

  onAbort(reason: unknown): void {
    this.#reader?.reject(reason);
    this.#drain?.reject(reason);
    this.#reader = undefined;
    this.#drain = undefined;
  }

  #read(reader: Reader): void {
    invariant(this.#reader === undefined, "a handler reads one request at a time");
    const reason = Cancellation.reasonOf(this.#call);
    if (reason === undefined) {
      this.#reader = reader;
      this.onRequestBytes();
    } else reader.reject(reason);
  }

  #resolveRead(result: IteratorResult<Uint8Array>): void {
    if (result.done !== true) this.#call.countReceived(result.value);
    const reader = this.#reader;
    this.#reader = undefined;
    this.#isDecompressing = false;
    reader?.resolve(result);
  }

  #respond(message: Uint8Array): Promise<void> {
    const call = this.#call;
    const reason = Cancellation.reasonOf(call);
    if (reason !== undefined) return Promise.reject(reason);
    call.send(message);
    // After the call ends, block writers until the abort. Otherwise a write loop would starve the event loop.
    if (!call.stream.isFull && !call.isOver) return WRITABLE;
    this.#drain ??= Promise.withResolvers();
    return this.#drain.promise;
  }
}
