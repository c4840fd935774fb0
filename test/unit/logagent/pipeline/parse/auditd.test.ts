import assert from "node:assert/strict";
import { test } from "node:test";
import { parsed, shippedTexts } from "./parse-fixture.ts";

const parse = { preset: "auditd" };
const START = "type=T msg=audit(1700000000.250:81): ";
const HEADER = { type: "T", timestamp: "1700000000.250", serial: 81 };
const LOGIN = `${START}uid=0 msg='op=PAM:authentication acct="o'neil" addr=10.0.0.1 res=failed'\x1dUID="root"`;
const LOGIN_FIELDS = {
  ...HEADER,
  uid: "0",
  op: "PAM:authentication",
  acct: "o'neil",
  addr: "10.0.0.1",
  res: "failed",
  UID: "root",
};

test("the auditd preset reads the records of programs, the kernel and SELinux", () => {
  assert.deepEqual(parsed(parse, `node=web ${LOGIN}`), { node: "web", ...LOGIN_FIELDS });
  for (const [body, fields] of [
    ["", {}],
    ['a0="à\\" a1[0]=6120 key=(null)', { a0: "à\\", "a1[0]": "6120", key: "(null)" }],
    [
      "saddr=0100\x1dSADDR={ saddr_fam=local too short }",
      { saddr: "0100", SADDR: "{ saddr_fam=local too short }" },
    ],
    ["avc:  denied  { read open } for  pid=7", { seresult: "denied", seperms: "read open", pid: "7" }],
    ["uid=0 msg='op=adding user uid=5'", { uid: "0", op: "adding user", _uid: "5" }],
    [
      "msg='PAM: session open (addr=?, res=success)'",
      { message: "PAM: session open", addr: "?", res: "success" },
    ],
  ] as const)
    assert.deepEqual(parsed(parse, START + body), { ...HEADER, ...fields });
});

test("the auditd preset marks other lines and truncated records as unparsed", () => {
  for (const line of ["a=b", `${START}msg='res=fai`, `${START}exe="/bi`, START + "a=b ".repeat(1000)])
    assert.ok(parsed(parse, line).parseError);
});

test("an audit record has its line time", () => {
  assert.match(shippedTexts({ parse }, LOGIN).join(), /"lineTime":"2023-11-14T22:13:20.250Z"/);
});

test("redaction masks one field of an audit record, and leaves the others", () => {
  for (const name of ["type", "timestamp", "acct", "addr", "res"])
    assert.deepEqual(parsed(parse, LOGIN, { redact: [{ fields: [name] }] }), {
      ...LOGIN_FIELDS,
      [name]: "***",
    });
});

test("redaction of an argument covers the pieces of a long one", () => {
  const line =
    'type=EXECVE msg=audit(1700000000.123:45): argc=2 a0="curl" a1_len=12 a1[0]=5EC2E7 a1[1]=5EC2E7';
  for (const name of ["a1", "a*"])
    assert.doesNotMatch(JSON.stringify(parsed(parse, line, { redact: [{ fields: [name] }] })), /5EC2E7/);
});
