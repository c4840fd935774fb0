import { GRPC_CODE } from "../../../proto/errors.ts";
import type { UnaryHandler } from "../../rpc/service.ts";
import type { Call, Exchange } from "./call.ts";
import { PREFIX_BYTES } from "./wire.ts";

const NOT_ONE_MESSAGE = {
  code: GRPC_CODE.unimplemented,
  details: "logstore: this method takes exactly one message",
};

/** Runs a unary handler once its request is complete. */
export class UnaryExchange implements Exchange {
  readonly #call: Call;
  readonly #handle: UnaryHandler;

  constructor(call: Call, handle: UnaryHandler) {
    this.#call = call;
    this.#handle = handle;
  }

  onRequestBytes(): void {
    const call = this.#call;
    const { receiveBuffer, stream } = call;
    if (!call.wantMessage()) {
      if (stream.hasRequestEnded) call.refuse(NOT_ONE_MESSAGE);
    } else if (receiveBuffer.length > PREFIX_BYTES + receiveBuffer.messageBytes) call.refuse(NOT_ONE_MESSAGE);
    else if (!stream.hasRequestEnded) stream.replenishWindow();
    else if (receiveBuffer.isCompressed) call.decompressNext((message) => this.#run(message));
    else this.#run(receiveBuffer.take());
  }

  #run(request: Buffer): void {
    const call = this.#call;
    call.countReceived(request);
    const fail = (error: unknown) => call.fail("unary", error);
    try {
      this.#handle(request, call).then((response) => {
        try {
          call.send(response);
          call.succeed("unary");
        } catch (error) {
          fail(error);
        }
      }, fail);
    } catch (error) {
      fail(error);
    }
  }
}
