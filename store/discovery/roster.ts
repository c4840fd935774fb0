// The rules of the discovery protocol, the same for v3 and v2: the first `size` members that register are the cluster.

/** One member's key in a registry. */
export interface Registration {
  /** The key's last part: the member's id in hexadecimal. */
  readonly id: string;
  /** "<name>=<peer URL>,…", as in --initial-cluster. */
  readonly text: string;
  /** The revision or index at which the key was made. */
  readonly order: number;
}

/** What a registry holds. */
export interface Roster {
  /** The value of `_config/size`; undefined: there is no such key. */
  readonly sizeText: string | undefined;
  readonly registrations: readonly Registration[];
}

/** What a member does next. */
export type RosterStep =
  | { readonly kind: "register" }
  | { readonly kind: "wait"; readonly found: number; readonly size: number }
  /** `initialCluster` is a text as in --initial-cluster. */
  | { readonly kind: "begin"; readonly initialCluster: string }
  /** The reason begins with etcd's words. */
  | { readonly kind: "refuse"; readonly reason: string };

/** A member that would spoil the cluster is refused before it registers. So the token stays good for the others. */
export function nextStep({ sizeText, registrations }: Roster, own: Omit<Registration, "order">): RosterStep {
  if (sizeText === undefined)
    return refuse("size key not found: put the number of members into _config/size first");
  const size = /^\+?\d+$/.test(sizeText.trim()) ? Number(sizeText) : 0;
  if (size === 0)
    return refuse(`size key is bad: _config/size is ${JSON.stringify(sizeText)}, expected a number above 0`);
  const holder = registrations.find(({ id }) => id === own.id);
  if (holder !== undefined && holder.text !== own.text) {
    return refuse(
      `found duplicate id: ${own.id} is registered as "${holder.text}", and this member is "${own.text}". ` +
        "Give each member its own --initial-advertise-peer-urls",
    );
  }
  // As in etcd, a key that names no member takes no place.
  const members = registrations.filter(({ text }) => text.includes("="));
  const first = members.toSorted((one, other) => one.order - other.order).slice(0, size);
  const isAmongFirst = first.some(({ id }) => id === own.id);
  if (!isAmongFirst && first.length === size) {
    return refuse(
      `cluster is full: ${size} others have registered. Use "member add" to join them, or a new token for a new cluster`,
    );
  }
  const twins = sameName(isAmongFirst ? first : [...first, own]);
  if (twins !== undefined)
    return refuse(`found duplicate name: "${twins[0]}" and "${twins[1]}". Give each member its own --name`);
  if (!isAmongFirst) return { kind: "register" };
  if (first.length < size) return { kind: "wait", found: first.length, size };
  return { kind: "begin", initialCluster: first.map(({ text }) => text).join(",") };
}

/** The texts of the first two members that have one name. --initial-cluster would take them for one member. */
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
