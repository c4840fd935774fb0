import { errorMessage } from "../../../base/errors.ts";

/** What tells a machine from its clones. Each mark is a hash. One that can't be read is absent. */
export interface MachineMarks {
  /** From /etc/machine-id. */
  readonly machineId?: string | undefined;
  /** From the firmware. A hypervisor gives each virtual machine its own. */
  readonly hardwareId?: string | undefined;
  /** The addresses of its network cards. A container's virtual cards are new at each start, so they do not count. */
  readonly cards: readonly string[];
}

/** The machine that the agent runs on, as a port. */
export interface Machine {
  marks(): MachineMarks;
  /** The addresses of all its interfaces. Empty if the kernel does not tell. */
  addresses(): readonly string[];
  /** The address from which it reaches an endpoint. Throws when the name does not resolve or there is no route. */
  routeTo(endpoint: string): Promise<string>;
  /** The address by which other machines most likely know it. */
  mainAddress(): Promise<string | undefined>;
}

/** No mark is unique: images keep their machine id, and some boards share a hardware id. So one mark that differs decides. */
export function isOtherMachine(kept: MachineMarks, now: MachineMarks): boolean {
  const differs = (mark: "machineId" | "hardwareId") =>
    kept[mark] !== undefined && now[mark] !== undefined && kept[mark] !== now[mark];
  const hasOtherCards =
    kept.cards.length > 0 && now.cards.length > 0 && !now.cards.some((card) => kept.cards.includes(card));
  return differs("machineId") || differs("hardwareId") || hasOtherCards;
}

/** For one machine. A mark that can't be read at the moment is not forgotten. */
export function updatedMarks(kept: MachineMarks | undefined, now: MachineMarks): MachineMarks {
  return {
    machineId: now.machineId ?? kept?.machineId,
    hardwareId: now.hardwareId ?? kept?.hardwareId,
    cards: now.cards.every((card) => kept?.cards.includes(card)) ? (kept?.cards ?? []) : now.cards,
  };
}

/** Many machines have such an address: none at all, loopback, or the link-local one that is taken when DHCP does not answer. */
export function isSharedAddress(address: string): boolean {
  return /^(?:::ffff:)?(?:0\.0\.0\.0$|127\.|169\.254\.)|^::1?$|^fe80:/i.test(address);
}

export interface Addresses {
  /** The machine's own. Undefined: it has none yet. */
  readonly address: string | undefined;
  /** The shared address from which it reaches the store, if it does. */
  readonly shared: string | undefined;
  /** Why endpoints have no route. */
  readonly failures: readonly string[];
}

/** `known` stays the address for as long as the machine has it: routes come and go with each VPN. */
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
  const isKept = known !== undefined && !isSharedAddress(known) && machine.addresses().includes(known);
  // An endpoint without a route may wait for the very card that has the right address.
  const mayGuess = shared !== undefined && failures.length === 0;
  const address = isKept ? known : (routed ?? (mayGuess ? await machine.mainAddress() : undefined));
  return { address, shared, failures };
}
