import type { Command } from "commander";
import type { StoreClient, StoreClientOptions } from "../../store/client/client.ts";
import { UsageError } from "../errors.ts";
import { fieldsFormat } from "../format/fields.ts";
import { FORMATS, type Format, type FormatName, type FormatOptions } from "../format/format.ts";
import { jsonFormat } from "../format/json.ts";
import { simpleFormat } from "../format/simple.ts";
import { tableFormat } from "../format/table.ts";
import { findEndpoints } from "./find-endpoints.ts";
import { clientOptions, type GlobalOptions, readGlobalOptions } from "./global-options.ts";
import { askPassword, SharedInput } from "./input.ts";
import type { Io } from "./io.ts";
import { escapedIo } from "./io.ts";

/** Formats for programs. They do their own quoting. */
const DATA_FORMATS: readonly string[] = ["json", "fields", "protobuf"] satisfies FormatName[];

/** What the verbs of one run share: the options of the whole program, the client and the way results are written. */
export class Session implements Disposable {
  readonly io: Io;
  /** Standard input. */
  readonly input: SharedInput;
  /** What follows `--` on a command line of `watch`: a command to run for each event. */
  execArgs: readonly string[] = [];
  readonly #program: Command;
  #clientOptions: Promise<StoreClientOptions> | undefined;
  #endpoints: Promise<readonly string[]> | undefined;
  #protobuf: Partial<Format> = {};
  #options: GlobalOptions | undefined;
  #isOver = false;
  #clients: StoreClient[] = [];
  /** What `main` returns when no verb throws. */
  exitCode = 0;
  /** The verb has no end of its own (`watch`): a signal that ends it is no failure. */
  endsWhenStopped = false;

  /** The verb's output is meant for a file. Otherwise a prompt goes to stdout, as etcdctl's does. */
  promptsOnStderr = false;

  constructor(program: Command, io: Io) {
    this.#program = program;
    this.io = escapedIo(io, () => DATA_FORMATS.includes(this.#options?.writeOut ?? ""));
    this.input = new SharedInput(io);
  }

  /** Of the whole program; to be read once the command line is parsed. */
  get options(): GlobalOptions {
    this.#options ??= readGlobalOptions(this.#program, this.io);
    return this.#options;
  }

  get signal(): AbortSignal {
    return this.io.signal;
  }

  get formatName(): FormatName {
    const name = FORMATS.find((format) => format === this.options.writeOut);
    if (name === undefined) {
      const known = FORMATS.join(", ");
      throw new UsageError(`unsupported output format "${this.options.writeOut}", expected one of ${known}`);
    }
    return name;
  }

  get formatOptions(): FormatOptions {
    const { out, isTerminal } = this.io;
    return { out, hex: this.options.hex, isTerminal };
  }

  /** Runs before a verb. Loads the format `protobuf` if it may be asked for: it needs the code of all messages. */
  async loadFormat(): Promise<void> {
    const asked = [this.#program.getOptionValue("writeOut"), this.io.env.ETCDCTL_WRITE_OUT];
    if (!asked.join().includes("protobuf")) return;
    this.#protobuf = (await import("../format/protobuf.ts")).protobufFormat(this.io);
  }

  /** The writer of one kind of result. Asked for before anything is done: some formats have none for it. */
  writer<Kind extends keyof Format>(kind: Kind): Format[Kind] {
    const writer = this.#format()[kind];
    if (writer === undefined) throw new UsageError(`${this.formatName} not supported as output format`);
    return writer;
  }

  /** Those that DNS names, or else those of `--endpoints`. DNS is asked once. */
  endpoints(): Promise<readonly string[]> {
    this.#endpoints ??= findEndpoints(this.options, this.io);
    return this.#endpoints;
  }

  /** What a client for all the endpoints is made with. A password is asked for once, however many clients there are. */
  clientOptions(): Promise<StoreClientOptions> {
    this.#clientOptions ??= this.endpoints().then((endpoints) =>
      clientOptions(this.options, {
        flagPrefix: "--",
        askPassword: () => askPassword(this, "Password: "),
        endpoints,
      }),
    );
    return this.#clientOptions;
  }

  /** A client for all the endpoints, or for one. Closed with the session. */
  async client(endpoint?: string): Promise<StoreClient> {
    const options = await this.clientOptions();
    return this.clientWith(endpoint === undefined ? options : { ...options, endpoints: [endpoint] });
  }

  /** A client of any store. Closed with the session. */
  async clientWith(options: StoreClientOptions): Promise<StoreClient> {
    const { debug } = this.options;
    // By far the largest part of the program: wrong usage is told without it.
    const { StoreClient } = await import("../../store/client/client.ts");
    const client = StoreClient.create({
      ...options,
      onConnectionState: (state) => {
        if (debug) this.io.err(`${JSON.stringify(state)}\n`);
        options.onConnectionState?.(state);
      },
    });
    this.#clients.push(client);
    // The command may have ended while its options were read.
    if (this.#isOver) client.close();
    return client;
  }

  /** Idempotent. */
  [Symbol.dispose](): void {
    this.#isOver = true;
    for (const client of this.#clients) client.close();
    this.#clients = [];
  }

  #format(): Partial<Format> {
    const options = this.formatOptions;
    const name = this.formatName;
    switch (name) {
      case "simple":
        return simpleFormat({ ...options, err: this.io.err });
      case "json":
        return jsonFormat(options);
      case "fields":
        return fieldsFormat(options);
      case "table":
        return tableFormat(options);
      case "protobuf":
        return this.#protobuf;
      default:
        return name satisfies never;
    }
  }
}

/** The endpoints that a verb asks one by one: those that were named, or with `--cluster` those of the member list. */
export async function endpointsOf(session: Session, command: Command): Promise<readonly string[]> {
  if (!command.opts<{ readonly cluster: boolean }>().cluster) return session.endpoints();
  const client = await session.client();
  const { members } = await client.memberList({ signal: session.signal });
  return members.flatMap((member) => member.clientUrls);
}
