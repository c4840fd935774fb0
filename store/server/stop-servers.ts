import { STOP_LIMIT_MS } from "./transport/grpc-adapter.ts";

interface Stoppable {
  /** Asks the calls under way to end. */
  drain(): void;
  destroy(): void;
}

/** Gives the calls some time to end, and then cuts them off. `closed` resolves when the last connection has closed. */
export async function stopServers(servers: readonly Stoppable[], closed: Promise<unknown>): Promise<void> {
  const destroy = () => {
    for (const server of servers) server.destroy();
  };
  for (const server of servers) server.drain();
  const force = setTimeout(destroy, STOP_LIMIT_MS);
  await closed;
  clearTimeout(force);
  destroy();
}
