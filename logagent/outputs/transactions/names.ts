import { createHash } from "node:crypto";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import { POSITIONS_TOPIC_PREFIX } from "../../../conf/agent/transactions.ts";
import type { TransactionOptions } from "./transactional-destination.ts";

const TOPIC_LENGTH_MAX = 249;
const HASH_DIGITS = 16;
/** Kafka forbids colons, and rejects topic names that differ only in `.` versus `_`. */
const ILLEGAL_CHARACTERS = /[^A-Za-z0-9.-]/g;
const LOOKS_HASHED = new RegExp(`-[0-9a-f]{${HASH_DIGITS}}$`);

/** Fills in the defaults for an agent's transactional id and positions topic. */
export function transactionOptionsOf(
  { id, positionsTopic, timeoutMs }: AgentConfig["sink"]["transactions"],
  identity: string,
): TransactionOptions {
  return { id: id ?? `logagent-${identity}`, positionsTopic: positionsTopic ?? topicOf(identity), timeoutMs };
}

/** If the identity had to be sanitized, its hash is appended, so that two identities never share a topic. */
function topicOf(identity: string): string {
  const name = POSITIONS_TOPIC_PREFIX + identity.replace(ILLEGAL_CHARACTERS, "-");
  if (
    name === POSITIONS_TOPIC_PREFIX + identity &&
    name.length <= TOPIC_LENGTH_MAX &&
    !LOOKS_HASHED.test(name)
  )
    return name;
  const hash = createHash("sha256").update(identity).digest("hex").slice(0, HASH_DIGITS);
  return `${name.slice(0, TOPIC_LENGTH_MAX - HASH_DIGITS - 1)}-${hash}`;
}
