import type { Command } from "commander";
import type { Session } from "../cli/session.ts";
import { DEFAULT_TTL_SECONDS, holdUntilStopped, withAcquired } from "../concurrency/acquire.ts";
import { leaders } from "../concurrency/queue.ts";
import { UsageError } from "../errors.ts";

const EXPIRED = "elect: session expired";

/** `elect <name> <proposal>`, and `elect --listen <name>` */
export function addElect(program: Command, session: Session): void {
  const command = program
    .command("elect")
    .description("Campaign in a leader election, or observe its leader")
    .argument("[election-name]")
    .argument("[proposal]", "value to publish while this process is the leader")
    .allowExcessArguments()
    .option("-l, --listen", "print each new leader instead of campaigning", false);
  command.action(async (name: string | undefined, proposal: string | undefined) => {
    if (name === undefined || command.args.length > 2) {
      throw new UsageError("elect takes one election name argument and an optional proposal argument");
    }
    const { listen } = command.opts<{ readonly listen: boolean }>();
    if (proposal === undefined && !listen) throw new UsageError("no proposal argument but -l not set");
    if (proposal !== undefined && listen) throw new UsageError("proposal given but -l is set");
    if (proposal === undefined) return observe(session, name);
    const write = session.writer("get");
    await withAcquired(
      session,
      { name, value: proposal, ttlSeconds: DEFAULT_TTL_SECONDS, whenLost: EXPIRED },
      (turn) => {
        write(turn.own, { valueOnly: false });
        return holdUntilStopped(session, turn, EXPIRED);
      },
    );
  });
}

async function observe(session: Session, name: string): Promise<void> {
  session.runsUntilStopped = true;
  const write = session.writer("get");
  for await (const { header, kv } of leaders({ client: await session.client(), name }, session)) {
    write({ header, kvs: [kv], more: false, count: 0 }, { valueOnly: false });
  }
}
