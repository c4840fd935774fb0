import { Client, credentials, Metadata } from "@grpc/grpc-js";
import { type Message, method } from "../../unit/store/auth/methods.ts";

const TIMEOUT_MS = 30_000;
const same = (bytes: Buffer) => bytes;

/** A gRPC client that sends the given token. It never authenticates or retries automatically. */
export class TokenClient implements Disposable {
  readonly #client: Client;

  constructor(endpoint: string) {
    this.#client = new Client(new URL(endpoint).host, credentials.createInsecure(), {
      "grpc.enable_retries": 0,
      "grpc.use_local_subchannel_pool": 1,
    });
  }

  /** Returns the response, or the first response of a stream. Rejects with grpc-js's ServiceError. */
  call(name: string, request: object = {}, token?: string): Promise<Message> {
    const { path, encode, decode } = method(name);
    const metadata = new Metadata();
    if (token !== undefined) metadata.set("token", token);
    const call = this.#client.makeBidiStreamRequest(path, same, same, metadata, {
      deadline: Date.now() + TIMEOUT_MS,
    });
    return new Promise((resolve, reject) => {
      call.on("error", reject).once("data", (bytes: Buffer) => {
        resolve(decode(bytes));
        if (method(name).isStream) call.cancel();
      });
      call.write(encode(request));
      if (name !== "Watch" && name !== "LeaseKeepAlive") call.end();
    });
  }

  async logIn(name: string, password: string): Promise<string> {
    return String((await this.call("Authenticate", { name, password })).token);
  }

  /** Adds root with the password "secret", and enables auth. */
  async enable(): Promise<void> {
    await this.call("UserAdd", { name: "root", password: "secret" });
    await this.call("UserGrantRole", { user: "root", role: "root" });
    await this.call("AuthEnable");
  }

  [Symbol.dispose](): void {
    this.#client.close();
  }
}
