import "./store.css";
import { printable } from "../../../base/text/printable.ts";
import {
  type CertificateRow,
  LAG_MAX,
  type MemberRow,
  type MemberStats,
  QUOTA_SHARE_MAX,
  type StoreMessage,
} from "../../protocol/store.ts";
import { Badge, Card, Meter, Notice, Stat, Stats, Title, type Tone } from "../components/basic.tsx";
import { bytesText, countedText, countText, dateText, durationText } from "../components/format.ts";
import { Pending } from "../components/problem.tsx";
import { useFeed } from "../shell/hooks.ts";

const ROLES: Readonly<Record<MemberRow["role"], readonly [string, Tone]>> = {
  leader: ["Leader", "good"],
  follower: ["Follower", "good"],
  learner: ["Learner", "busy"],
  unstarted: ["Not started", "warn"],
  silent: ["Unreachable", "bad"],
  hidden: ["No permission", "plain"],
};
const CERTIFICATE_TONES = { valid: "good", due: "warn", expired: "bad" } as const;

export function StoreView() {
  const { state: store, problem } = useFeed<StoreMessage>("store");
  if (store === undefined)
    return (
      <>
        <Title text="Store" />
        <Pending what="members" problem={problem} />
      </>
    );
  const { troubles: problems, members } = store;
  const isHealthy = problems.length === 0 && members.every(({ figures: stats }) => stats !== undefined);
  return (
    <>
      <Title text="Store">{isHealthy && <Badge tone="good">Healthy, no alarms</Badge>}</Title>
      {problems.map(({ isUrgent, problem: what, next }) => (
        <Notice key={what + next} tone={isUrgent ? "bad" : "warn"} title={printable(what)}>
          {printable(next)}
        </Notice>
      ))}
      <Summary members={members} />
      {members.length > 0 && (
        <Card title="Members" isFlush>
          <ul class="members">
            {members.map((member) => (
              <Member key={member.id} {...member} />
            ))}
          </ul>
        </Card>
      )}
      <Certificates {...store} />
    </>
  );
}

function Summary({ members }: Pick<StoreMessage, "members">) {
  const reported = members.flatMap(({ figures: stats }) => stats ?? []);
  const largest = reported.toSorted((a, b) => b.sizeBytes - a.sizeBytes)[0];
  if (largest === undefined) return null;
  const voters = members.filter(({ role }) => role !== "learner");
  const spare = voters.filter(({ figures: stats }) => stats).length - (Math.floor(voters.length / 2) + 1);
  const leader = members.find(({ role }) => role === "leader");
  return (
    <div class="card">
      <div class="padded">
        <Stats>
          <Stat
            label="Members online"
            value={`${reported.length} of ${members.length}`}
            tone={reported.length < members.length ? "bad" : undefined}
          >
            {spareText(spare)}
          </Stat>
          <Stat label="Leader" value={leader ? printable(leader.name) : "–"}>
            {leader?.figures && `version ${printable(leader.figures.version)}`}
          </Stat>
          <Stat label="Database size" value={bytesText(largest.sizeBytes)}>
            {largest.quotaBytes && `of ${bytesText(largest.quotaBytes)} quota`}
          </Stat>
          <Stat label="Revision" value={countText(Math.max(...reported.map(({ revision }) => revision)))}>
            increases with each write
          </Stat>
        </Stats>
      </div>
    </div>
  );
}

function Member({ id, name, url, role, figures: stats }: MemberRow) {
  const [word, tone] = ROLES[role];
  return (
    <li>
      <div>
        <h3>{printable(name)}</h3>
        <p class="muted small">{printable(url)}</p>
      </div>
      <div>
        <Badge tone={tone}>{word}</Badge>
      </div>
      <div>
        <p class={(stats?.lag ?? 0) > LAG_MAX ? "warn toned" : undefined}>{lagText(stats?.lag)}</p>
        <p class="muted small">{stats ? `${printable(stats.version)} · ${id}` : id}</p>
      </div>
      {stats && <Size {...stats} />}
    </li>
  );
}

function Size({ sizeBytes, usedBytes, quotaBytes }: MemberStats) {
  const share = quotaBytes && sizeBytes / quotaBytes;
  return (
    <div class="size">
      <p>
        <span>
          {bytesText(sizeBytes)} {quotaBytes && <span class="muted">of {bytesText(quotaBytes)}</span>}
        </span>
        <span class="muted small">{bytesText(usedBytes)} in use</span>
      </p>
      {share === undefined ? (
        <p class="muted small">Quota not reported</p>
      ) : (
        <Meter label="Quota used" share={share} tone={share >= QUOTA_SHARE_MAX ? "warn" : "busy"} />
      )}
    </div>
  );
}

function Certificates({ certificates, hasTls, nowMs }: StoreMessage) {
  const none = hasTls
    ? "Cannot retrieve a certificate from any member."
    : "None of the store's known URLs uses TLS.";
  return (
    <Card title="Certificates" isFlush={certificates.length > 0}>
      {certificates.length === 0 ? (
        <p class="muted">{none}</p>
      ) : (
        <ul class="certificates">
          {certificates.map((certificate) => (
            <Certificate key={certificate.name + certificate.urls} {...certificate} nowMs={nowMs} />
          ))}
        </ul>
      )}
    </Card>
  );
}

function Certificate({ name, urls, expiresAtMs, state, nowMs }: CertificateRow & { readonly nowMs: number }) {
  const span = durationText(Math.abs(expiresAtMs - nowMs));
  return (
    <li>
      <div>
        <h3>{printable(name)}</h3>
        <p class="muted small">{printable(urls.join(", "))}</p>
      </div>
      <p class="muted">{dateText(expiresAtMs)}</p>
      <Badge tone={CERTIFICATE_TONES[state]}>
        {state === "expired" ? `Expired ${span} ago` : `Expires in ${span}`}
      </Badge>
    </li>
  );
}

function spareText(spare: number): string {
  if (spare < 0) return "no quorum";
  return spare === 0
    ? "cannot tolerate a member failure"
    : `tolerates ${countedText(spare, "member failure")}`;
}

function lagText(lag: number | undefined): string {
  if (lag === undefined) return "";
  return lag === 0 ? "Up to date" : `${countedText(lag, "entry", "entries")} behind`;
}
