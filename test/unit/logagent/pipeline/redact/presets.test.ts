import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { REDACTION_PRESETS, type RedactionPreset } from "../../../../../conf/collect/redaction.ts";
import { shippedTexts } from "../parse/parse-fixture.ts";

const BODY = "MC4CAQAwBQYDK2VwBCIEIAaaBBccDDeeFFggHHiiJJkkLLmmNNooPPqqRRssTTuu";
const AWS_ID = ["AKIA", "ABCDEFGHIJ234567"].join("");
const pem = (edge: string, kind = "PRIVATE KEY") => `-----${edge} ${kind}-----`;

/** The secrets of each line are between ⟦ and ⟧. */
const LINES: Record<RedactionPreset, readonly string[]> = {
  "card-number": [
    "paid ⟦4111111111111111⟧, ⟦5555 5555 5555 4444⟧ and ⟦3782-822463-10005⟧.",
    "2026 ⟦4111 1111 1111 1111⟧ 123 card_⟦6011111111111117⟧ n%3D⟦2223003122003222⟧",
    "⟦8171234567890125⟧ ⟦8171234567890123455⟧ ⟦6011234567890123455⟧ ⟦3528234567890123451⟧",
    "⟦6759234567890123459⟧, ⟦2200 2345 6789 0123 458⟧, ⟦8171-2345-6789-0125⟧ n%3d⟦4111111111111111⟧",
    "q=card%20⟦4111111111111111⟧&j=%22⟦378282246310005⟧%22&n=%09⟦5555555555554444⟧",
    "%B⟦4111111111111111⟧^DOE",
    "4111 ⟦4111 1111 1111 1111⟧ 1111",
    "4111111111111112 1764583445123456 0.4111111111111111 ab4111111111111111 41111111111111110000",
    "blk_-4111111111111111 41111111-1111-1111-8111-111111111111",
  ],
  email: [
    "to ⟦josé.o'neil@example.com⟧",
    "from <⟦ann.b+x@mail.example.co.uk⟧>, to='⟦josé@exämple.de⟧' cc=⟦o'hara@example.com⟧.",
    "GET /?u=⟦ann%40example.com⟧&n=1 用户⟦ann@example.com⟧登录",
    "user@1000.service logo@2x.png root@web1 Object@1b6d3586 lodash@4.17.21",
  ],
  "ip-address": [
    "from ⟦10.0.0.1⟧:443 host/⟦192.168.1.20⟧, conn_⟦8.8.8.8⟧ > ⟦10.0.0.2⟧.80: done ⟦1.2.3.4⟧.",
    "[⟦2001:db8::1⟧]:80 id:⟦2001:0db8:0000:0000:0000:ff00:0042:8329⟧ ⟦::1⟧ ⟦fe80::1⟧%eth0 ⟦::ffff:10.0.0.1⟧",
    "ip%3d⟦10.0.0.1⟧",
    "999.1.1.1 1.3.6.1.4.1.311 v1.2.3.4 Chrome/120.0.0.0 10:04:05 02:00:00:aa:bb:cc std::vector Face::add [::]:80",
  ],
  "bearer-token": [
    "'HTTP_X_API_KEY': '⟦abc123def⟧'",
    "Authorization: Bearer ⟦abcdefgh⟧ and bearer ⟦aB3.x-y_z/w==⟧",
    'x {"authorization":["Basic ⟦YW5uOng=⟧"]}',
    "Bearer ⟦00Dxx!AQ4:x⟧, Bearer ⟦abcdefghijklmnop⟧",
    'Bearer authentication failed: Bearer realm="x"',
  ],
  jwt: [
    "t=⟦eyJhbGciOiJub25lIn0.eyJhIjoxfQ.c2ln-_⟧&n=1 ⟦eyJhbGciOiJub25lIn0.eyJhIjoxfQ.⟧",
    "eyJhIjoxfQ== heyJude.a.b",
  ],
  "cloud-key": [
    `Credential=⟦${AWS_ID}⟧/20261201 key=⟦AIza${"aB1-_".repeat(7)}⟧`,
    `aws_secret_access_key = ⟦${"aB1+/".repeat(8)}⟧ AccountKey=⟦${"aB1+/".repeat(8)}==⟧;x`,
    `{"SecretAccessKey":"⟦${"aB1+/".repeat(8)}⟧"}`,
    `⟦${["ghp", "aB1".repeat(12)].join("_")}⟧ ⟦${["github", "pat", "aB1".repeat(7), "aB1".repeat(20)].join("_")}⟧`,
    `⟦${["xoxb", "123456789012", "aB1".repeat(8)].join("-")}⟧ ⟦${["xapp", "1", "aB1".repeat(8)].join("-")}⟧`,
    `https://hooks.slack.com/services/⟦T01/B01/${"aB1".repeat(8)}⟧`,
    "highs_and_lows_of_the_last_thirty_days_by_region xoxo-love signature=verify_request_signature",
    `EUR${AWS_ID} ${AWS_ID}X`,
  ],
  "private-key": [
    String.raw`{"k":"⟦${pem("BEGIN", "RSA PRIVATE KEY")}\nProc-Type: 4\n${BODY}\n${pem("END", "RSA PRIVATE KEY")}⟧\n","n":1}`,
    `key ⟦${pem("BEGIN")} ${BODY}⟧`,
    `⟦${BODY}⟧`,
    `${pem("BEGIN", "PUBLIC KEY")} ${BODY} ${pem("END", "PUBLIC KEY")}`,
    `INFO ⟦${BODY}⟧`,
    "GET /api/v1/Users/12345/Orders/67890/Items/abcdef/Details/Shipping01",
    "a1".repeat(32),
  ],
  "url-credentials": [
    "postgres://ann:⟦p@ss:w⟧@db:5432/x redis://:⟦pw⟧@cache https://⟦ghx_abcdefghij0123456789⟧@git.example.com/a",
    "postgres://u:⟦ab/cd⟧@db/x u:⟦pw⟧@tcp(db:3306)/x pg://u:⟦p⟧@db/x?m=a@b http://[::1]:80/a@b",
    "http://proxy:8080/?url=https://bob:⟦a]b⟧@example.com/ mongodb://h1:27017,h2:27017/db?u=a@b file://C:/x/@types/a.js",
    "postgres://app:⟦7#Kq9⟧@db/x mysql+pymysql://app:⟦2024/Kq9⟧@db/x redis://:⟦12?Kq9⟧@db https://a:⟦7#Kq9⟧@h",
    "postgresql://db:5432/x?user=ann@example.com sqlserver://db:1433;user=ann@db",
    "Server=x;PWD=⟦{a;b}};c d}⟧;User=y;Password=⟦'a;b'⟧;n=1",
    "jdbc:mysql://db/x?user=ann&password=⟦pw⟧&ssl=1",
    "host=db user=app password=⟦pw⟧ dbname=x jdbc:oracle:thin:app/⟦pw⟧@db:1521/x /v4?a=1&private_token=⟦t⟧",
    "http://host:8080/a@b http://host:8080?u=a@b ssh://git@host/x",
  ],
};

for (const preset of REDACTION_PRESETS)
  suite(`the preset ${preset}`, () => {
    for (const line of LINES[preset]) test(line, () => assertMasks({ preset }, line));
  });

const KEY = "aB1+/".repeat(8);

/** Excerpts of what client libraries print at debug level, or for their objects. `§` stands for a secret. */
const CLIENT_OUTPUT: readonly (readonly [library: string, preset: RedactionPreset, line: string])[] = [
  ["boto3", "cloud-key", "'X-Amz-Security-Token': b'§', 'Authorization': b'AWS4-HMAC-SHA256"],
  ["boto3", "cloud-key", "x-amz-date;x-amz-security-token, Signature=§"],
  ["boto3", "cloud-key", "<SessionToken>§</SessionToken><SecretAccessKey>§</SecretAccessKey>"],
  ["boto3", "cloud-key", "&Signature=§&x-amz-security-token=§&Expires=1798714856"],
  ["boto3", "cloud-key", `'x-amz-security-token': '§', 'policy': '⟦eyJleHBp${KEY}⟧', 'signature': '§'}}`],
  ["boto3", "cloud-key", "secret_key='§', token='§', account_id=None)"],
  ["httpx", "url-credentials", 'GET http://app:⟦pw⟧@127.0.0.1:8080/?api-key=§ "HTTP/1.0 200'],
  ["httpx", "bearer-token", "(b'Authorization', b'Basic §')]"],
  ["requests", "bearer-token", String.raw`\r\nX-Api-Key: §\r\nAuthorization: Basic §\r\n\r\n'`],
  ["requests", "url-credentials", "send: b'client_secret=§&a=1'"],
  ["SQLAlchemy", "url-credentials", "mssql+pyodbc:///?odbc_connect=UID%3Dapp%3BPWD%3D⟦pw%3BServer%3Ddb⟧"],
  ["OkHttp", "url-credentials", "password=§&user=a"],
  ["Apache HttpClient", "cloud-key", String.raw`http-outgoing-0 >> "X-Amz-Security-Token: §[\r][\n]"`],
  ["AWS SDK for Java", "cloud-key", ",SessionToken: §,}}"],
  ["pgJDBC", "url-credentials", "jdbc:postgresql://127.0.0.1:5432/x?user=app&password=§&loginTimeout=2"],
  ["net/http", "bearer-token", "map[Authorization:[Bearer §] X-Api-Key:[§]]"],
  [
    "net/http",
    "bearer-token",
    'http.Header{"Authorization":[]string{"Bearer §"}, "X-Api-Key":[]string{"§"}}',
  ],
  ["go-sql-driver/mysql", "url-credentials", "&{User:app Passwd:§ Net:tcp"],
  ["AWS SDK for Go", "cloud-key", "SecretAccessKey:§ SessionToken:§ Source: CanExpire:false"],
  ["axios", "url-credentials", "auth: 'app:§',"],
  ["axios", "bearer-token", "'x-api-key': [ 'X-Api-Key', '§' ],"],
  ["axios", "bearer-token", "authorization: [ 'Authorization', 'Basic §' ]"],
  ["AWS SDK for JavaScript", "cloud-key", "Credentials: { SecretAccessKey: '§', SessionToken: '§' },"],
];

for (const [library, preset, line] of CLIENT_OUTPUT)
  test(`the preset ${preset} masks what ${library} prints: ${line}`, () =>
    assertMasks({ preset }, line.replaceAll("§", `⟦${KEY}⟧`)));

test("a rule with fields masks a value in ODBC's braces, and a header of Go", () => {
  assertMasks({ fields: ["password"] }, "Server=x;Password=⟦{a;b}};c=d e}⟧;User=y");
  assertMasks({ fields: ["cookie"] }, 'http.Header{"Cookie":⟦[]string{"a=b; sid=c"}⟧}');
});

function assertMasks(rule: object, line: string): void {
  assert.deepEqual(shippedTexts({ redact: [rule] }, line.replace(/[⟦⟧]/g, "")), [
    line.replace(/⟦.*?⟧/g, "***"),
  ]);
}
