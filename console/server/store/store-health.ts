/** Derives the Store view from the members' statuses. */

import { isRenewalLate } from "../../../base/net/certificate-renewal.ts";
import { counted } from "../../../base/text/format.ts";
import type { Alarm, MemberInfo, StatusResult } from "../../../store/client/types.ts";
import {
  type CertificateRow,
  LAG_MAX,
  type MemberRow,
  QUOTA_SHARE_MAX,
  type StoreMessage,
  type StoreProblem,
} from "../../protocol/store.ts";

export interface StoreFacts {
  /** Empty until the store has returned its member list. */
  readonly members: readonly MemberFacts[];
  /** The console's configured endpoints. */
  readonly endpoints: readonly string[];
  readonly alarms: readonly Alarm[];
  readonly certificates: readonly CertificateFacts[];
  readonly hasTls: boolean;
  readonly nowMs: number;
}

export interface MemberFacts extends MemberInfo {
  readonly status: StatusResult | "silent" | "hidden";
}

export interface CertificateFacts {
  readonly name: string;
  readonly urls: readonly string[];
  readonly fromMs: number;
  readonly toMs: number;
}

const FREE_SPACE_ADVICE =
  "Run logctl compaction REVISION and logctl defrag --cluster, or raise --quota-backend-bytes.";

export function evaluateStore(facts: StoreFacts): StoreMessage {
  const { nowMs, hasTls } = facts;
  const leader = leaderOf(facts.members);
  const members = facts.members
    .map((member) => memberRow(member, leader))
    .sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
  const certificates = facts.certificates
    .map((certificate) => certificateRow(certificate, nowMs))
    .sort((a, b) => a.expiresAtMs - b.expiresAtMs);
  const problems = [
    ...outageProblems(facts),
    ...leaderProblems(facts.members),
    ...alarmProblems(facts.alarms, members),
    ...members.flatMap(memberProblems),
    ...certificates.flatMap(certificateProblems),
  ].sort((a, b) => Number(b.isUrgent) - Number(a.isUrgent));
  return { nowMs, troubles: problems, members, certificates, hasTls };
}

/** A partitioned leader briefly keeps claiming leadership, so the highest term wins. */
function leaderOf(members: readonly MemberFacts[]): StatusResult | undefined {
  return statusesOf(members)
    .filter(({ header, leader }) => header.memberId === leader)
    .sort((a, b) => b.raftTerm - a.raftTerm)[0];
}

function statusesOf(members: readonly MemberFacts[]): StatusResult[] {
  return members.flatMap(({ status }) => (typeof status === "string" ? [] : status));
}

function memberRow(member: MemberFacts, leader: StatusResult | undefined): MemberRow {
  const { status } = member;
  const id = member.id.toString(16);
  const known = { id, name: member.name || id, url: member.clientUrls[0] ?? member.peerUrls[0] ?? "" };
  if (typeof status === "string") return { ...known, role: member.name === "" ? "unstarted" : status };
  const follower = member.isLearner ? "learner" : "follower";
  return {
    ...known,
    role: status === leader ? "leader" : follower,
    figures: {
      version: status.version,
      revision: status.header.revision,
      lag: leader && Math.max(0, leader.raftIndex - status.raftAppliedIndex),
      sizeBytes: status.dbSize,
      usedBytes: status.dbSizeInUse,
      quotaBytes: status.dbSizeQuota > 0 ? status.dbSizeQuota : undefined,
    },
  };
}

function certificateRow(certificate: CertificateFacts, nowMs: number): CertificateRow {
  const { name, urls, toMs } = certificate;
  const unexpired = isRenewalLate(certificate, nowMs) ? "due" : "valid";
  return { name, urls, expiresAtMs: toMs, state: toMs < nowMs ? "expired" : unexpired };
}

function outageProblems({ members, endpoints }: StoreFacts): StoreProblem[] {
  if (members.length > 0) return [];
  const next = `Check that the members are running and that the console can reach ${endpoints.join(", ")}.`;
  return [{ isUrgent: true, problem: "All members are unreachable", next }];
}

/** The leader may be unreachable from the console, so any member that reports a leader is believed. */
function leaderProblems(members: readonly MemberFacts[]): StoreProblem[] {
  const statuses = statusesOf(members);
  if (statuses.length === 0 || statuses.some(({ leader }) => leader !== 0n)) return [];
  const voters = members.filter(({ isLearner }) => !isLearner).length;
  const next = `A quorum requires ${Math.floor(voters / 2) + 1} of ${counted(voters, "voting member")}. Start the members that are offline.`;
  return [{ isUrgent: true, problem: "The store has no leader and cannot accept writes", next }];
}

function alarmProblems(alarms: readonly Alarm[], members: readonly MemberRow[]): StoreProblem[] {
  return [...Map.groupBy(alarms, ({ type }) => type)].map(([type, raised]) => {
    const ids = raised.map(({ memberId }) => memberId.toString(16));
    const names = ids.map((id) => members.find((member) => member.id === id)?.name ?? id).join(", ");
    const [what, next] =
      type === "NOSPACE"
        ? ["the store has exceeded its quota and rejects writes", FREE_SPACE_ADVICE]
        : [
            "the members' data is inconsistent",
            "Keep a copy of the inconsistent member's data directory, and replace that member.",
          ];
    return {
      isUrgent: true,
      problem: `Alarm ${type} on ${names}: ${what}`,
      next: `${next} Then run logctl alarm disarm.`,
    };
  });
}

function memberProblems({ id, name, url, role, figures }: MemberRow): StoreProblem[] {
  if (role === "silent") {
    const next = `Check that the member is running and that the console can reach ${url}.`;
    return [{ isUrgent: true, problem: `Member ${name} is unreachable`, next }];
  }
  if (role === "unstarted") {
    const next = `Start the member, or remove it with logctl member remove ${id}.`;
    return [{ isUrgent: false, problem: `Member ${name} was added but has not started`, next }];
  }
  const { lag = 0, sizeBytes = 0, quotaBytes = Number.POSITIVE_INFINITY } = figures ?? {};
  const share = sizeBytes / quotaBytes;
  const problems: StoreProblem[] = [];
  if (share >= QUOTA_SHARE_MAX) {
    const problem = `The database of member ${name} is at ${Math.floor(share * 100)}% of its quota`;
    problems.push({ isUrgent: false, problem, next: FREE_SPACE_ADVICE });
  }
  if (lag > LAG_MAX) {
    const next = "If the lag persists, check the member's disk and its network connection to the leader.";
    problems.push({
      isUrgent: false,
      problem: `Member ${name} is ${lag} Raft entries behind the leader`,
      next,
    });
  }
  return problems;
}

function certificateProblems({ name, urls, state }: CertificateRow): StoreProblem[] {
  if (state === "valid") return [];
  const problem = `Certificate ${name} ${state === "due" ? "expires soon" : "has expired"}`;
  const next = `Renew the certificate for ${urls.join(", ")}.`;
  return [{ isUrgent: state === "expired", problem, next }];
}
