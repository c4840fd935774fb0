// The discovery protocol's rules, shared by v2 and v3: the first `size` members to register form the cluster.

/** One member's key in a registry. */
export interface Registration {
  /** The key's last component: the member ID in hex. */
  readonly id: string;
  /** "<name>=<peer URL>,…", as in --initial-cluster. */
  readonly text: string;
  /** The revision or index at which the key was created. */
  readonly order: number;
}

/** The contents of a registry. */
export interface Roster {
  /** The value of `_config/size`, or undefined if the key is missing. */
  readonly sizeText: string | undefined;
  readonly registrations: readonly Registration[];
}

export type RosterStep =
  | { readonly kind: "register" }
  | { readonly kind: "wait"; readonly found: number; readonly size: number }
  /** `initialCluster` is in the format of --initial-cluster. */
  | { readonly kind: "begin"; readonly initialCluster: string }
  /** The reason starts with etcd's error message. */
  | { readonly kind: "refuse"; readonly reason: string };

/** Decides the next step. A conflicting member is rejected before it registers, so the token stays usable. */
export function nextStep({ sizeText, registrations }: Roster, own: Omit<Registration, "order">): RosterStep {
  if (sizeText === undefined)
    return refuse("size key not found: set _config/size to the number of members first");
  const size = /^\+?\d+$/.test(sizeText.trim()) ? Number(sizeText) : 0;
  if (size === 0)
    return refuse(`size key is bad: _config/size is ${JSON.stringify(sizeText)}, expected a number above 0`);
  const holder = registrations.find(({ id }) => id === own.id);
  if (holder !== undefined && holder.text !== own.text) {
    return refuse(
      `found duplicate id: ${own.id} is registered as "${holder.text}", but this member is "${own.text}". ` +
        "Give each member its own --initial-advertise-peer-urls",
    );
  }
  // As in etcd, a malformed registration doesn't occupy a slot.
  const members = registrations.filter(({ text }) => text.includes("="));
  const first = members.toSorted((one, other) => one.order - other.order).slice(0, size);
  const isAmongFirst = first.some(({ id }) => id === own.id);
  if (!isAmongFirst && first.length === size) {
    return refuse(
      `cluster is full: ${size} other members have registered. Use "logctl member add" to join them, or a new token for a new cluster`,
    );
  }
  const duplicates = sameName(isAmongFirst ? first : [...first, own]);
  if (duplicates !== undefined)
    return refuse(
      `found duplicate name: "${duplicates[0]}" and "${duplicates[1]}". Give each member its own --name`,
    );
  if (!isAmongFirst) return { kind: "register" };
  if (first.length < size) return { kind: "wait", found: first.length, size };
  return { kind: "begin", initialCluster: first.map(({ text }) => text).join(",") };
}

/** The first two registrations with the same name, which --initial-cluster would treat as one member. */
function sameName(members: readonly Pick<Registration, "text">[]): readonly [string, string] | undefined {
  const textsByName = new Map<string, string>();
  for (const { text } of members) {
    const name = text.slice(0, text.indexOf("="));
    const earlier = textsByName.get(name);
    if (earlier !== undefined) return [earlier, text];
    textsByName.set(name, text);
  }
  return undefined;
}

function refuse(reason: string): RosterStep {
  return { kind: "refuse", reason: `discovery: ${reason}` };
}
