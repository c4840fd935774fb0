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
    "%B⟦4111111111111111⟧^DOE",
    "4111 ⟦4111 1111 1111 1111⟧ 1111",
    "4111111111111112 1764583445123456 0.4111111111111111 ab4111111111111111 41111111111111110000",
    "blk_-4111111111111111 41111111-1111-1111-8111-111111111111",
  ],
  email: [
    "from <⟦ann.b+x@mail.example.co.uk⟧>, to='⟦josé@exämple.de⟧' cc=⟦o'hara@example.com⟧.",
    "GET /?u=⟦ann%40example.com⟧&n=1 用户⟦ann@example.com⟧登录",
    "user@1000.service logo@2x.png root@web1 Object@1b6d3586 lodash@4.17.21",
  ],
  "ip-address": [
    "from ⟦10.0.0.1⟧:443 host/⟦192.168.1.20⟧, conn_⟦8.8.8.8⟧ > ⟦10.0.0.2⟧.80: done ⟦1.2.3.4⟧.",
    "[⟦2001:db8::1⟧]:80 id:⟦2001:0db8:0000:0000:0000:ff00:0042:8329⟧ ⟦::1⟧ ⟦fe80::1⟧%eth0 ⟦::ffff:10.0.0.1⟧",
    "999.1.1.1 1.3.6.1.4.1.311 v1.2.3.4 Chrome/120.0.0.0 10:04:05 02:00:00:aa:bb:cc std::vector Face::add [::]:80",
  ],
  "bearer-token": [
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
    "jdbc:mysql://db/x?user=ann&password=⟦pw⟧&ssl=1",
    "http://host:8080/a@b http://host:8080?u=a@b ssh://git@host/x",
  ],
};

for (const preset of REDACTION_PRESETS)
  suite(`the preset ${preset}`, () => {
    for (const line of LINES[preset])
      test(line, () => {
        assert.deepEqual(shippedTexts({ redact: [{ preset }] }, line.replace(/[⟦⟧]/g, "")), [
          line.replace(/⟦.*?⟧/g, "***"),
        ]);
      });
  });
