/** Formats a member, cluster or lease id as etcd does: hexadecimal without leading zeros. */
export function idText(id: bigint): string {
  return id.toString(16);
}
