/** The view Store. Each message of its topic is the whole. Times are of the server's wall clock. */
export interface StoreMessage {
  readonly nowMs: number;
  /** The worst first. */
  readonly troubles: readonly StoreTrouble[];
  readonly members: readonly MemberRow[];
  /** The first to expire comes first. */
  readonly certificates: readonly CertificateRow[];
  /** Some address of the store has TLS. */
  readonly hasTls: boolean;
}

export interface StoreTrouble {
  readonly isUrgent: boolean;
  readonly problem: string;
  readonly next: string;
}

export interface MemberRow {
  /** In hex, as logctl shows it. */
  readonly id: string;
  readonly name: string;
  readonly url: string;
  /** `silent`: it does not answer the console. `hidden`: this login may not ask it. */
  readonly role: "leader" | "follower" | "learner" | "unstarted" | "silent" | "hidden";
  /** Absent: it has not told. */
  readonly figures?: MemberFigures;
}

export interface MemberFigures {
  readonly version: string;
  readonly revision: number;
  /** Changes that the leader has, and that it has not applied. Absent: no leader has told. */
  readonly lag?: number | undefined;
  readonly sizeBytes: number;
  readonly usedBytes: number;
  /** Absent: an etcd before 3.6 does not tell it. */
  readonly quotaBytes?: number | undefined;
}

export interface CertificateRow {
  readonly name: string;
  /** The addresses that show it. */
  readonly urls: readonly string[];
  readonly expiresAtMs: number;
  readonly state: "valid" | "due" | "expired";
}

/** A member that has used this share of its quota needs a person soon. */
export const QUOTA_SHARE_MAX = 0.8;
/** Members are asked at slightly different moments, so a small lag says nothing. */
export const LAG_MAX = 1_000;
