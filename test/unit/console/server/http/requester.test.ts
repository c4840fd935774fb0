import assert from "node:assert/strict";
import { test } from "node:test";
import { requesterOf } from "../../../../../console/server/http/requester.ts";

const NEAR = { remoteAddress: "::ffff:127.0.0.1" };
const httpVersion = "1.1";
const FAR = { remoteAddress: "192.0.2.1" };

test("requesterOf() classifies a request as local, private, TLS or cross-origin", () => {
  const cases = [
    [NEAR, { host: "127.0.0.1:2382" }, "isLocal isPrivate"],
    [NEAR, { host: "[::1]:9000", origin: "http://[::1]:9000" }, "isLocal isPrivate"],
    [NEAR, { host: "127.0.0.1.example" }, "isPrivate"],
    [NEAR, { host: "a.example", origin: "http://a.example" }, ""],
    [NEAR, { host: "a.example", origin: "http://localhost" }, "isCrossOrigin"],
    [NEAR, { host: "localhost", origin: "null" }, "isLocal isPrivate isCrossOrigin"],
    [
      NEAR,
      { host: "localhost", origin: "https://a.example", "x-forwarded-host": "a.example" },
      "hasTls isPrivate",
    ],
    [NEAR, { host: "a.example", "x-forwarded-proto": "http" }, ""],
    [FAR, { host: "localhost" }, ""],
    [FAR, { host: "a.example", "x-forwarded-proto": "https" }, "hasTls"],
    [{ ...FAR, encrypted: true }, { host: "a.example" }, "hasTls isPrivate"],
    [{ ...FAR, encrypted: true }, { "sec-fetch-site": "same-site" }, "hasTls isPrivate isCrossOrigin"],
  ] as const;
  for (const [socket, headers, expected] of cases) {
    const marks = Object.entries(requesterOf({ socket, headers, httpVersion })).filter(
      ([, value]) => value === true,
    );
    assert.equal(marks.map(([name]) => name).join(" "), expected, JSON.stringify([socket, headers]));
  }
});

test("requesterOf() treats a request with any sign of a proxy as remote", () => {
  const host = "127.0.0.1:2382";
  const names = ["via", "forwarded", "x-real-ip", "x-forwarded-for", "x-forwarded-proto", "x-forwarded-port"];
  for (const name of names) {
    for (const value of ["", "127.0.0.1"])
      assert.equal(
        requesterOf({ socket: NEAR, httpVersion, headers: { host, [name]: value } }).isLocal,
        false,
        name,
      );
  }
  assert.equal(requesterOf({ socket: NEAR, httpVersion: "1.0", headers: { host } }).isLocal, false);
});

test("requesterOf() trusts only a local proxy, and only the address that it appended", () => {
  const headers = { "x-forwarded-for": "10.0.0.1, 10.0.0.2" };
  assert.equal(requesterOf({ socket: NEAR, headers, httpVersion }).address, "10.0.0.2");
  assert.equal(requesterOf({ socket: FAR, headers, httpVersion }).address, "192.0.2.1");
});
