import { CodedError } from "../../../base/errors.ts";
import { type AgentInstance, agentStatusSchema } from "../../../conf/diagnostics/agent-status.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import type { Operation, Transaction } from "../../../store/client/types.ts";

/** Another lease holds the key. */
export interface TakenKey {
  readonly kind: "taken";
  readonly lease: bigint;
  readonly modRevision: number;
  /** The instance named in its status, if that can be parsed. */
  readonly holder: AgentInstance | undefined;
}

export type ClaimResult = { readonly kind: "written" } | TakenKey;

/** Attempts per claim. The key may be deleted or changed between two transactions. */
const ROUNDS_MAX = 5;

/**
 * Writes the status under our lease if the key is absent, or belongs to a current or earlier lease of this agent.
 * Throws CodedError "ECONTENDED" if the key keeps changing. Client errors propagate.
 */
export async function claimStatusKey(
  client: Pick<StoreClient, "txn">,
  claim: {
    readonly key: string;
    readonly value: Uint8Array;
    readonly lease: bigint;
    /** The key is probably under this lease already, so one transaction is enough. */
    readonly isHeld: boolean;
    readonly wasOurs: (lease: bigint) => boolean;
    readonly signal: AbortSignal;
  },
): Promise<ClaimResult> {
  const { key, value, lease, isHeld, wasOurs, signal } = claim;
  const put: Operation = { kind: "put", key, value, lease };
  const read: Operation = { kind: "range", key };
  let transaction: Transaction = {
    compare: isHeld
      ? [{ key, target: "lease", result: "=", operand: lease }]
      : [{ key, target: "create", result: "=", operand: 0 }],
    success: [put],
    failure: [read],
  };
  for (let round = 0; round < ROUNDS_MAX; round += 1) {
    const { succeeded, responses } = await client.txn(transaction, { signal });
    if (succeeded) return { kind: "written" };
    const [response] = responses;
    const found = response?.kind === "range" ? response.kvs[0] : undefined;
    if (found !== undefined && found.lease !== lease && !wasOurs(found.lease)) {
      return {
        kind: "taken",
        lease: found.lease,
        modRevision: found.modRevision,
        holder: holderIn(found.value),
      };
    }
    transaction = {
      compare:
        found === undefined
          ? [{ key, target: "create", result: "=", operand: 0 }]
          : [{ key, target: "mod", result: "=", operand: found.modRevision }],
      success: [put],
      failure: [read],
    };
  }
  const reason = `it changed under each of ${ROUNDS_MAX} tries`;
  throw new CodedError("ECONTENDED", `Cannot write status key ${key}: ${reason}`);
}

function holderIn(value: Uint8Array): AgentInstance | undefined {
  try {
    return agentStatusSchema.parse(JSON.parse(Buffer.from(value).toString("utf8"))).instance;
  } catch {
    return undefined; // It is only used in a log line.
  }
}
