/**
 * All accepted differences between logstore and etcd, each with its reason. Search for a name to find the code that
 * tolerates and counts the difference.
 */
const EXPLAINED = {
  "own numbers":
    "Terms, log indexes, file sizes, tokens, assigned lease IDs, remaining TTLs and the initial storage version also differ between two runs of etcd. logstore extends its leases after a process stall.",
  "no order": "etcd lists alarms and a lease's keys in Go map order, and leases by expiry time.",
  pieces:
    "Each store chunks a range stream, or a long watch history, differently. The chunks are merged before the comparison.",
  "words of a library":
    "The error text for a malformed or oversized message comes from the gRPC or protobuf library.",
  "login first":
    "logstore first rejects a call that lacks a token or the root role. etcd validates the request first, and accepts an empty transaction.",
  "reads under CORRUPT": "With this alarm logstore also rejects reads. etcd serves data that may be wrong.",
  "nested read":
    "etcd treats a read-only nested transaction as a write. So under CORRUPT it reports the alarm, where logstore reports a missing permission.",
  "lost right":
    "logstore cancels a watch when its user loses the permission. etcd keeps sending events that the user may not read.",
  "second grant":
    "A second grant for a range replaces the first. etcd may keep both, and so keep a permission that was meant to be removed. Such a grant is not sent.",
  "empty range":
    "For an empty or reversed range, etcd's permission check depends on the shape of its interval tree. Such a call is sent as root.",
  quota:
    "The quota limits the pages in use, but in etcd the file size. So compaction and disarm are enough without defrag, as in the previous release (etcd#16779).",
  "sorted stream":
    "A range stream with a sort target but no order makes etcd resume from the wrong key and miscount. It is not sent.",
  "ends etcd":
    "etcd crashes on an unknown alarm action, and after a transaction that deletes a key and puts it again. Neither is sent.",
} as const;

export type Explained = keyof typeof EXPLAINED;
