import type { BackendPair } from "../backend/backend.ts";
import { type Member, sortById } from "../membership/types.ts";
import { idText } from "../raft/id-text.ts";
import { type Content, damaged, readBucket } from "./content.ts";

/** A cluster's current and removed members. */
export interface Membership {
  readonly members: readonly Member[];
  readonly removed: ReadonlySet<bigint>;
}

/** A record of etcd's `members` bucket: the key is the ID in hex, and the value is JSON. */
export function etcdMemberPair({ id, name, peerUrls, clientUrls, isLearner }: Member): BackendPair {
  const fields = JSON.stringify({
    peerURLs: peerUrls,
    ...(isLearner && { isLearner }),
    ...(name !== "" && { name }),
    ...(clientUrls.length > 0 && { clientURLs: clientUrls }),
  });
  // Spliced in by hand, because the ID is a JSON number that needs all 64 bits.
  return { key: Buffer.from(idText(id)), value: Buffer.from(`{"id":${id},${fields.slice(1)}`) };
}

/** Reads etcd's `members` and `members_removed` buckets. Throws CodedError EDAMAGED. */
export async function readEtcdMembership(content: Content): Promise<Membership> {
  const idOf = (key: string): bigint => {
    if (/^[0-9a-f]{1,16}$/.test(key)) return BigInt(`0x${key}`);
    throw damaged(content.path, `a member has the ID ${JSON.stringify(key)}, expected hexadecimal digits`);
  };
  const members = Array.from(await readBucket(content, "members"), ([key, value]) => {
    const member = parseMember(idOf(key), value.toString());
    if (member !== undefined) return member;
    throw damaged(content.path, `the record of member ${key} is invalid, expected JSON with a name and URLs`);
  });
  const removed = await readBucket(content, "members_removed");
  return { members: sortById(members), removed: new Set(Array.from(removed.keys(), idOf)) };
}

function parseMember(id: bigint, text: string): Member | undefined {
  let fields: Readonly<Record<string, unknown>>;
  try {
    fields = { ...JSON.parse(text) };
  } catch {
    return undefined;
  }
  const { name = "", peerURLs: peerUrls, clientURLs: clientUrls = [], isLearner } = fields;
  if (typeof name !== "string" || !isTexts(peerUrls) || !isTexts(clientUrls)) return undefined;
  return { id, name, peerUrls, clientUrls, isLearner: isLearner === true };
}

function isTexts(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((item) => typeof item === "string");
}
