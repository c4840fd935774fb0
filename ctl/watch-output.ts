import { spawn } from "node:child_process";
import { ClientError, WatchRefused } from "../store/client/client-error.ts";
import type { WatchEvent, WatchItem } from "../store/client/types.ts";
import type { Session } from "./cli/session.ts";
import { CommandFailed } from "./errors.ts";
import { NO_HEADER, type WatchAnswer } from "./format/format.ts";
import { goQuote } from "./format/go-text.ts";

export interface WatchWanted {
  readonly key: string;
  readonly rangeEnd: string | undefined;
  readonly prefix: boolean;
  /** 0: from now. */
  readonly startRevision: number;
  readonly prevKv: boolean;
  readonly progressNotify: boolean;
  /** Run for each event, with the event in its environment. */
  readonly execArgs: readonly string[];
}

/** Who reads the lines of `watch -i`. */
export interface Asker {
  readonly progressRequests: EventTarget;
  readonly onCreated: () => void;
}

const COMPACTED = "etcdserver: mvcc: required revision has been compacted";

/** Writes what a watch brings until the store ends it. */
export async function followWatch(session: Session, wanted: WatchWanted, asker?: Asker): Promise<void> {
  const write = session.writer("watch");
  const { io, signal } = session;
  const client = await session.client();
  const watch = client.watch({
    key: wanted.key,
    prefix: wanted.prefix,
    prevKv: wanted.prevKv,
    progressNotify: wanted.progressNotify,
    ...(wanted.rangeEnd === undefined ? {} : { rangeEnd: Buffer.from(wanted.rangeEnd, "utf8") }),
    ...(wanted.startRevision > 0 ? { startRevision: wanted.startRevision } : {}),
    ...(asker && { progressRequests: asker.progressRequests }),
    signal,
  });
  for await (const item of untilRefused(watch, session)) {
    const answer: WatchAnswer = { header: item.header, events: [], compactRevision: 0 };
    switch (item.kind) {
      case "created":
        asker?.onCreated();
        break;
      case "progress":
        io.out(`progress notify: ${item.revision}\n`);
        write(answer);
        break;
      case "compacted":
        io.err(`watch was canceled (${COMPACTED})\n`);
        write({ ...answer, compactRevision: item.compactRevision });
        break;
      case "events":
        write({ ...answer, events: item.events });
        for (const event of item.events)
          await runForEvent(session, wanted.execArgs, event, item.header.revision);
        break;
      default:
        item satisfies never;
    }
  }
}

/** A watch that the store refuses ends like one that it cancels. */
async function* untilRefused(
  items: AsyncIterable<WatchItem>,
  session: Session,
): AsyncGenerator<WatchItem, void> {
  try {
    yield* items;
  } catch (error) {
    if (!(error instanceof ClientError && error.cause instanceof WatchRefused)) throw error;
    session.io.err(`watch was canceled (${error.cause.message})\n`);
    session.writer("watch")({ header: NO_HEADER, events: [], compactRevision: 0, isRefused: true });
  }
}

/** Runs the command that the user gave after `--`, with the event in `ETCD_WATCH_*`. Throws when it fails. */
async function runForEvent(
  session: Session,
  [command, ...args]: readonly string[],
  event: WatchEvent,
  revision: number,
): Promise<void> {
  if (command === undefined) return;
  const type = event.type === "delete" ? "DELETE" : "PUT";
  const env = {
    ...session.io.env,
    ETCD_WATCH_REVISION: String(revision),
    ETCD_WATCH_EVENT_TYPE: JSON.stringify(type),
    ETCD_WATCH_KEY: goQuote(event.kv.key),
    ETCD_WATCH_VALUE: goQuote(event.kv.value),
  };
  const child = spawn(command, args, { env, stdio: ["inherit", "pipe", "pipe"], signal: session.signal });
  child.stdout.on("data", (chunk: Buffer) => session.io.out(chunk));
  child.stderr.on("data", (chunk: Buffer) => session.io.err(chunk.toString()));
  const problem = await new Promise<string | undefined>((resolve) => {
    child.once("error", (error) => resolve(error.message));
    child.once("close", (code, killedBy) =>
      resolve(code === 0 ? undefined : `exit status ${code ?? killedBy}`),
    );
  });
  session.signal.throwIfAborted();
  if (problem === undefined) return;
  const words = [command, ...args].map((word) => goQuote(Buffer.from(word)));
  throw new CommandFailed(`command [${words.join(" ")}] error (${problem})`, { isWholeLine: true });
}
