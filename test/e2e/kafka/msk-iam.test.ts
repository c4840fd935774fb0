// Amazon MSK and STS are mocks on the loopback interface. The mock broker verifies each token's SigV4 signature.
import assert from "node:assert/strict";
import { createHash, createHmac } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { Certificates } from "../../support/certificates.ts";
import { withoutAwsSettings } from "../../support/kafka/aws-env.ts";
import { eventually, spawnBin, temporaryFolder } from "../../support/process.ts";
import { FakeCluster } from "../../unit/logagent/outputs/kafka/fake-cluster.ts";

const REGION = "eu-west-1";
const ROLE = "arn:aws:iam::123456789012:role/shipper";
const LONG_WAIT = { timeoutMs: 60_000 };
const certificates = new Certificates(temporaryFolder("msk"));
const { cert, key } = certificates.sign("broker");
const secretOf = (keyId: string) => `secret-of-${keyId}`;

test("aws-msk-iam signs with the credentials in the environment", async () => {
  await using fixture = await start({
    env: { AWS_ACCESS_KEY_ID: "ENV", AWS_SECRET_ACCESS_KEY: secretOf("ENV") },
  });
  fixture.accepted.add("ENV");
  await fixture.ship("one");
});

// The mock broker has no Produce version that kafkajs supports, so this test ends at the token.
test("aws-msk-iam sends a valid token with type kafkajs", async () => {
  await using fixture = await start({
    type: "kafkajs",
    env: { AWS_ACCESS_KEY_ID: "ENV", AWS_SECRET_ACCESS_KEY: secretOf("ENV") },
  });
  await eventually(() => assert.equal(fixture.signers[0], "ENV"), LONG_WAIT);
});

test("aws-msk-iam reports missing credentials, and follows a credentials file that is rotated", async () => {
  await using fixture = await start({});
  await fixture.logged(/Cannot get a token from AWS IAM/);
  for (const keyId of ["FIRST", "SECOND"]) {
    writeFileSync(
      fixture.credentialsFile,
      `[default]\naws_access_key_id=${keyId}\naws_secret_access_key=${secretOf(keyId)}\n`,
    );
    fixture.accepted.clear();
    fixture.accepted.add(keyId);
    fixture.cluster.cutConnections();
    await fixture.ship(keyId);
  }
});

test("aws-msk-iam assumes roleArn, and signs with credentials that expire within 15 minutes", async () => {
  const requests: URLSearchParams[] = [];
  await using sts = createServer(async (request, response) => {
    requests.push(new URLSearchParams(await text(request)));
    const expiration = new Date(Date.now() + 600_000).toISOString();
    response.end(`<AssumeRoleResponse><AssumeRoleResult><Credentials>
      <AccessKeyId>ROLE</AccessKeyId><SecretAccessKey>${secretOf("ROLE")}</SecretAccessKey>
      <SessionToken>a+b/c=</SessionToken><Expiration>${expiration}</Expiration>
    </Credentials></AssumeRoleResult></AssumeRoleResponse>`);
  });
  await once(sts.listen(0, "127.0.0.1"), "listening");
  const AWS_ENDPOINT_URL = `http://127.0.0.1:${(sts.address() as AddressInfo).port}`;
  const env = { AWS_ACCESS_KEY_ID: "ENV", AWS_SECRET_ACCESS_KEY: secretOf("ENV"), AWS_ENDPOINT_URL };
  await using fixture = await start({ env, sasl: { roleArn: ROLE } });
  fixture.accepted.add("ROLE");
  await fixture.ship("one");
  const sessions = requests.map((form) => `${form.get("RoleArn")} ${form.get("RoleSessionName")}`);
  assert.deepEqual([...new Set(sessions)], [`${ROLE} logagent`]);
});

/** Starts a mock broker, and an agent that sees none of this machine's AWS settings. */
async function start(options: {
  readonly type?: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly sasl?: object;
}) {
  const folder = temporaryFolder("msk");
  const [config, log, credentialsFile] = [
    join(folder, "agent.yaml"),
    join(folder, "a.log"),
    join(folder, "credentials"),
  ];
  const accepted = new Set<string>();
  await using stack = new AsyncDisposableStack();
  const cluster = stack.use(await FakeCluster.start(1, { cert: readFileSync(cert), key: readFileSync(key) }));
  cluster.createTopic("t");
  const signers: (string | undefined)[] = [];
  cluster.acceptsToken = (token) => {
    const signer = signerOf(token);
    signers.push(signer);
    return signer !== undefined && accepted.has(signer);
  };
  const sink = {
    type: options.type,
    brokers: cluster.brokers,
    tls: { enabled: true, ca: certificates.ca.cert },
    sasl: { mechanism: "aws-msk-iam", region: REGION, ...options.sasl },
  };
  const collect = [{ path: log, topic: "t" }];
  writeFileSync(log, "first\n");
  writeFileSync(
    config,
    JSON.stringify({ ip: "a", http: "off", dataDir: "data", allow: [log], sink, collect }),
  );
  const env = { ...withoutAwsSettings(folder), ...options.env };
  const agent = stack.use(await spawnBin("logagent", ["run", "--config", config], { env }));
  const owned = stack.move();
  return {
    cluster,
    accepted,
    signers,
    credentialsFile,
    logged: (pattern: RegExp) => agent.waitForLine(pattern, LONG_WAIT),
    async ship(line: string) {
      writeFileSync(log, `${line}\n`, { flag: "a" });
      await eventually(() => assert.equal(cluster.log("t").lines.at(-1), line, agent.output()), LONG_WAIT);
    },
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

/** The access key ID of a valid token, which is a presigned URL for kafka-cluster:Connect. */
function signerOf(token: string): string | undefined {
  const { host, searchParams: query } = new URL(Buffer.from(token, "base64url").toString());
  const [keyId = "", ...scope] = query.get("X-Amz-Credential")?.split("/") ?? [];
  const signed = [...query]
    .filter(([name]) => name !== "X-Amz-Signature" && name !== "User-Agent")
    .map((pair) => pair.map(encodeURIComponent).join("="))
    .sort();
  const sha256 = (data: string) => createHash("sha256").update(data).digest("hex");
  const request = ["GET", "/", signed.join("&"), `host:${host}\n`, "host", sha256("")].join("\n");
  const toSign = ["AWS4-HMAC-SHA256", query.get("X-Amz-Date"), scope.join("/"), sha256(request)].join("\n");
  const signature = [...scope, toSign].reduce(
    (secret, data) => createHmac("sha256", secret).update(data).digest(),
    Buffer.from(`AWS4${secretOf(keyId)}`),
  );
  const isValid =
    signature.toString("hex") === query.get("X-Amz-Signature") &&
    host === `kafka.${REGION}.amazonaws.com` &&
    scope.slice(1).join("/") === `${REGION}/kafka-cluster/aws4_request` &&
    query.get("Action") === "kafka-cluster:Connect" &&
    /^\d+$/.test(query.get("X-Amz-Expires") ?? "");
  return isValid ? keyId : undefined;
}
