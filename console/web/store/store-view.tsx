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
import { Badge, Card, Figure, Figures, Meter, Notice, Title, type Tone } from "../components/basic.tsx";
import { bytesText, countedText, countText, dateText, durationText } from "../components/format.ts";
import { Pending } from "../components/problem.tsx";
import { useFeed } from "../shell/hooks.ts";

const ROLES: Readonly<Record<MemberRow["role"], readonly [string, Tone]>> = {
  leader: ["Leader", "good"],
  follower: ["Follower", "good"],
  learner: ["Learner", "busy"],
  unstarted: ["Not started", "warn"],
  silent: ["No answer", "bad"],
  hidden: ["No right to ask", "plain"],
};
const CERTIFICATE_TONES = { valid: "good", due: "warn", expired: "bad" } as const;

export function StoreView() {
  const { state: store, problem } = useFeed<StoreMessage>("store");
  if (store === undefined)
    return (
      <>
        <Title text="Store" />
        <Pending what="the members" problem={problem} />
      </>
    );
  const { troubles, members } = store;
  const isWell = troubles.length === 0 && members.every(({ figures }) => figures !== undefined);
  return (
    <>
      <Title text="Store">{isWell && <Badge tone="good">Healthy, no alarms</Badge>}</Title>
      {troubles.map(({ isUrgent, problem: what, next }) => (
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
  const told = members.flatMap(({ figures }) => figures ?? []);
  const largest = told.toSorted((a, b) => b.sizeBytes - a.sizeBytes)[0];
  if (largest === undefined) return null;
  const voters = members.filter(({ role }) => role !== "learner");
  const spare = voters.filter(({ figures }) => figures).length - (Math.floor(voters.length / 2) + 1);
  const leader = members.find(({ role }) => role === "leader");
  return (
    <div class="card">
      <div class="padded">
        <Figures>
          <Figure
            label="Members that answer"
            value={`${told.length} of ${members.length}`}
            tone={told.length < members.length ? "bad" : undefined}
          >
            {spareText(spare)}
          </Figure>
          <Figure label="Leader" value={leader ? printable(leader.name) : "–"}>
            {leader?.figures && `version ${printable(leader.figures.version)}`}
          </Figure>
          <Figure label="Size" value={bytesText(largest.sizeBytes)}>
            {largest.quotaBytes && `of a quota of ${bytesText(largest.quotaBytes)}`}
          </Figure>
          <Figure label="Revision" value={countText(Math.max(...told.map(({ revision }) => revision)))}>
            grows with each write
          </Figure>
        </Figures>
      </div>
    </div>
  );
}

function Member({ id, name, url, role, figures }: MemberRow) {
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
        <p class={(figures?.lag ?? 0) > LAG_MAX ? "warn toned" : undefined}>{lagText(figures?.lag)}</p>
        <p class="muted small">{figures ? `${printable(figures.version)} · ${id}` : id}</p>
      </div>
      {figures && <Size {...figures} />}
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
        <p class="muted small">It does not tell its quota.</p>
      ) : (
        <Meter label="Share of the quota" share={share} tone={share >= QUOTA_SHARE_MAX ? "warn" : "busy"} />
      )}
    </div>
  );
}

function Certificates({ certificates, hasTls, nowMs }: StoreMessage) {
  const none = hasTls
    ? "No member has shown its certificate."
    : "The console knows no address of the store with TLS.";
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
        {state === "expired" ? `Expired ${span} ago` : `${span} left`}
      </Badge>
    </li>
  );
}

function spareText(spare: number): string {
  if (spare < 0) return "too few for a majority";
  return spare === 0 ? "none may fail" : `${countText(spare)} may fail without harm`;
}

function lagText(lag: number | undefined): string {
  if (lag === undefined) return "";
  return lag === 0 ? "Up to date" : `${countedText(lag, "change")} behind`;
}
