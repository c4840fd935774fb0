/**
 * All accepted differences between logstore and etcd, each with its reason. Search for a name to find the code that
 * tolerates and counts the difference.
 */
export const EXPLAINED = {
  "own numbers":
    "Terms, log indexes, file sizes, tokens, chosen lease ids, the seconds left of a lease and the first storage version differ between two runs of etcd too. A pause of our process extends its leases.",
  "no order":
    "etcd lists alarms and the keys of a lease in the order of a Go map, and leases by their own clock.",
  pieces:
    "Each store cuts a range stream, and a long or large history of a watch, where it likes. The pieces are joined and then compared.",
  "words of a library":
    "The text for bytes that are no message, or too many for one, is that of the gRPC or protobuf library.",
  "login first":
    "A call without a login or the role root is refused for that. etcd names its other faults first, and answers an empty transaction.",
  "reads under CORRUPT": "With this alarm our store refuses reads too. etcd serves data that may be wrong.",
  "nested read":
    "etcd takes a nested transaction that only reads for a write. So under CORRUPT it names the alarm, where ours names a missing right.",
  "lost right":
    "A watch ends when its user loses the right. In etcd it goes on and shows what the user may not read.",
  "second grant":
    "A second grant for a range replaces the first. etcd may keep both, and so keep a right that was taken. Such a grant is not sent.",
  "empty range":
    "For a range that does not end after its start, etcd's check of rights depends on the shape of its tree. Root sends such a call.",
  quota:
    "The quota limits the pages in use, and in etcd the file. So compaction and disarm are enough here, as in the release (etcd#16779).",
  "sorted stream":
    "A range stream with a sort target and no order makes etcd go on from a wrong key, and count wrongly. It is not sent.",
  "ends etcd":
    "etcd crashes on an unknown alarm action, and after a transaction that deletes a key and puts it again. They are not sent.",
} as const;

export type Explained = keyof typeof EXPLAINED;
