import { problem } from "../../../conf/diagnostics/problems.ts";
import type { LastGood } from "../config/last-good.ts";
import type { Condition } from "../status/agent-view.ts";
import type { KeyState } from "../status/config-state.ts";
import type { Addresses } from "./machine.ts";
import { isSharedAddress } from "./machine.ts";

/** What the store has under the config key of an identity that the agent could take. */
export type Offer =
  | { readonly kind: "none" }
  | { readonly kind: "valid"; readonly config: LastGood }
  | { readonly kind: "refused"; readonly reason: string };

export interface IdentityFacts extends Addresses {
  /** The identity until now. */
  readonly current: string | undefined;
  /** Of `current`. */
  readonly keyState: KeyState;
  /** For the other identities, as far as the store has answered. */
  readonly offers: ReadonlyMap<string, Offer>;
}

/**
 * Who am I, with `ip: auto`? The rule: **the machine's address, unless only its former or a shared address has a config.**
 * Undefined: nobody yet.
 */
export function chooseIdentity({
  current,
  keyState,
  address,
  shared,
  offers,
}: IdentityFacts): string | undefined {
  const offered = (ip: string | undefined) =>
    ip !== undefined && offers.get(ip)?.kind === "valid" ? ip : undefined;
  const isCurrentShared = current !== undefined && isSharedAddress(current);
  if (current !== undefined && keyState !== "none") {
    // Somebody has chosen a loopback key on purpose. Only its deletion ends that.
    return current === shared && keyState !== "lost" ? current : (offered(address) ?? current);
  }
  // The agent has to go by a refused config's identity, or nobody would see the refusal.
  const withKey = [address, shared].find(
    (ip) => ip !== undefined && (offers.get(ip)?.kind ?? "none") !== "none",
  );
  return withKey ?? address ?? (isCurrentShared ? undefined : current);
}

/** What an operator has to know of the choice. */
export function identityConditions({
  current,
  address,
  shared,
  offers,
  failures,
}: IdentityFacts): readonly Condition[] {
  const offer = address === undefined ? undefined : offers.get(address);
  if (current !== undefined && current === shared) {
    if (address === undefined || offer === undefined || offer.kind === "none")
      return [problem("address-shared", { ip: current })];
    return [problem("own-config-unused", { address, ip: current })];
  }
  if (address === undefined) {
    const why = failures.join("; ") || "it only has one that every machine has";
    return [problem("address-missing", { ip: current, reason: why })];
  }
  if (current === undefined || current === address) return [];
  const why =
    offer?.kind === "refused"
      ? `the config of ${address} is refused: ${offer.reason}`
      : `it has found no config for ${address}`;
  return [problem("address-changed", { address, ip: current, reason: why })];
}
