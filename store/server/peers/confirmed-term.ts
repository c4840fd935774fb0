import { StoreError } from "../../proto/errors.ts";
import type { Replica } from "../../replica/replica.ts";

/**
 * Confirms leadership with a ReadIndex round and returns the term. A paused leader may not know that it was deposed
 * (etcd v3_server.go ensureLeadership). Throws StoreError NotLeader, or the errors of {@link Replica.readIndex}.
 */
export async function confirmedTerm(
  replica: Pick<Replica, "status" | "readIndex">,
  options: { readonly signal: AbortSignal },
): Promise<number> {
  const { role, term } = replica.status;
  if (role === "leader") await replica.readIndex(options);
  const { status } = replica;
  if (role !== "leader" || status.role !== "leader" || status.term !== term)
    throw new StoreError("NotLeader");
  return term;
}
