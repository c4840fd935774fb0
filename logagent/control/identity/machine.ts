import { errorMessage } from "../../../base/errors.ts";

/** Distinguishes a machine from its clones. Each value is a hash, and is absent if it cannot be read. */
export interface MachineFingerprint {
  /** From /etc/machine-id. */
  readonly machineId?: string | undefined;
  /** The DMI product UUID. A hypervisor gives each virtual machine its own. */
  readonly hardwareId?: string | undefined;
  /** MAC addresses of the physical NICs. A container's virtual interfaces change at each start, so they are excluded. */
  readonly cards: readonly string[];
}

/** The machine that the agent runs on. */
export interface Machine {
  fingerprint(): MachineFingerprint;
  /** The addresses of all interfaces. Empty if they cannot be listed. */
  addresses(): readonly string[];
  /** The source address for an endpoint. Throws if the name does not resolve or there is no route. */
  routeTo(endpoint: string): Promise<string>;
  /** The address that other machines most likely know it by. */
  mainAddress(): Promise<string | undefined>;
}

/** No single value is unique: images keep their machine id, and some boards share a UUID. So any difference counts. */
export function isOtherMachine(stored: MachineFingerprint, now: MachineFingerprint): boolean {
  const differs = (field: "machineId" | "hardwareId") =>
    stored[field] !== undefined && now[field] !== undefined && stored[field] !== now[field];
  const hasOtherCards =
    stored.cards.length > 0 && now.cards.length > 0 && !now.cards.some((card) => stored.cards.includes(card));
  return differs("machineId") || differs("hardwareId") || hasOtherCards;
}

/** Merges two fingerprints of the same machine, and keeps values that are currently unreadable. */
export function mergeFingerprints(
  stored: MachineFingerprint | undefined,
  now: MachineFingerprint,
): MachineFingerprint {
  return {
    machineId: now.machineId ?? stored?.machineId,
    hardwareId: now.hardwareId ?? stored?.hardwareId,
    cards: now.cards.every((card) => stored?.cards.includes(card)) ? (stored?.cards ?? []) : now.cards,
  };
}

/** Whether many machines have this address: unspecified, loopback, or link-local (used when DHCP fails). */
export function isSharedAddress(address: string): boolean {
  return /^(?:::ffff:)?(?:0\.0\.0\.0$|127\.|169\.254\.)|^::1?$|^fe80:/i.test(address);
}

export interface Addresses {
  /** The machine's own address, if it has one yet. */
  readonly address: string | undefined;
  /** The shared address from which it reaches the store, if any. */
  readonly shared: string | undefined;
  /** An error message for each endpoint without a route. */
  readonly failures: readonly string[];
}

/** Sticks to `known` while the machine still has that address, because routes change with every VPN. */
export async function findAddresses(
  machine: Machine,
  endpoints: readonly string[],
  known: string | undefined,
): Promise<Addresses> {
  const tries = await Promise.allSettled(endpoints.map((endpoint) => machine.routeTo(endpoint)));
  const routes = tries.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
  const failures = tries.flatMap((one, at) =>
    one.status === "rejected" ? `${endpoints[at]}: ${errorMessage(one.reason)}` : [],
  );
  const routed = routes.find((route) => !isSharedAddress(route));
  const shared = routed === undefined ? routes[0] : undefined;
  const hasKnown = known !== undefined && !isSharedAddress(known) && machine.addresses().includes(known);
  // Do not guess while an endpoint has no route: the interface with the right address may not be up yet.
  const mayGuess = shared !== undefined && failures.length === 0;
  const address = hasKnown ? known : (routed ?? (mayGuess ? await machine.mainAddress() : undefined));
  return { address, shared, failures };
}
