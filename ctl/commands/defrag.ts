import type { Command } from "commander";
import { systemClock } from "../../base/async/clock.ts";
import { ClientError } from "../../store/client/client-error.ts";
import { endpointsOf, type Session } from "../cli/session.ts";
import { printedCause } from "../errors.ts";
import { formatDuration } from "../format/go-text.ts";

/** `defrag [--cluster]`: one member at a time, so that the others keep serving. */
export function addDefrag(program: Command, session: Session): void {
  const command = program
    .command("defrag")
    .description("Defragment the members' databases to release disk space")
    .option("--cluster", "use all endpoints in the member list", false);
  command.action(async () => {
    for (const endpoint of await endpointsOf(session, command)) await defragment(session, endpoint);
  });
}

async function defragment(session: Session, endpoint: string): Promise<void> {
  const client = await session.client(endpoint);
  const startMs = systemClock.monotonicMs();
  const took = () => `took ${formatDuration(systemClock.monotonicMs() - startMs)}`;
  try {
    await client.defragment(endpoint, session);
    session.io.out(`Finished defragmenting etcd member[${endpoint}]. ${took()}\n`);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    session.io.err(`Failed to defragment etcd member[${endpoint}]. ${took()}. (${printedCause(error)})\n`);
    session.exitCode = 1;
  }
}
