import assert from "node:assert/strict";
import { test } from "node:test";
import {
  FORGET_AFTER_MS,
  FREE_ATTEMPTS,
  LoginThrottle,
  REMEMBERED_MAX,
  WAIT_ANYWHERE,
} from "../../../../../console/server/http/login-throttle.ts";
import { ManualClock } from "../../../../support/fakes/manual-clock.ts";

const ANN = { address: "10.0.0.1", name: "ann" };
const [wrong, right] = [async () => undefined, async () => true];

test("LoginThrottle.try() doubles the delay after the free attempts, counting concurrent ones too", async () => {
  const clock = new ManualClock();
  const throttle = new LoginThrottle(clock);
  const attempts = await Promise.allSettled(Array.from({ length: 20 }, () => throttle.try(ANN, wrong)));
  assert.equal(attempts.filter(({ status }) => status === "fulfilled").length, FREE_ATTEMPTS.name);
  await assert.rejects(throttle.try(ANN, right), /in 1 s/);
  clock.advance(1_000);
  await throttle.try(ANN, wrong);
  await assert.rejects(throttle.try(ANN, right), /in 2 s/);
  assert.ok(await throttle.try({ ...ANN, address: "10.0.0.2" }, right));
  clock.advance(FORGET_AFTER_MS);
  await throttle.try(ANN, wrong);
  assert.ok(await throttle.try(ANN, right));
});

test("LoginThrottle.try() throttles an address that tries many names, even if it knows one password", async () => {
  const throttle = new LoginThrottle(new ManualClock());
  for (let index = 0; index < FREE_ATTEMPTS.address; index++) {
    await throttle.try(ANN, right);
    await throttle.try({ ...ANN, name: `user${index}` }, wrong);
  }
  await assert.rejects(throttle.try({ ...ANN, name: "next" }, wrong), { code: "busy" });
});

test("LoginThrottle.try() does not count an attempt that got no response from the store", async () => {
  const throttle = new LoginThrottle(new ManualClock());
  for (let index = 0; index < 2 * FREE_ATTEMPTS.address; index++)
    await assert.rejects(
      throttle.try(ANN, () => Promise.reject(new Error("away"))),
      /away/,
    );
});

test("LoginThrottle.try() throttles guesses at one name from many addresses, but still admits the real user", async () => {
  const clock = new ManualClock();
  const throttle = new LoginThrottle(clock);
  let addresses = 0;
  const fromNewAddress = () => ({ ...ANN, address: `10.1.0.${addresses++}` });
  await throttle.try(ANN, right);
  for (let count = 0; count < FREE_ATTEMPTS.anywhere; count++) await throttle.try(fromNewAddress(), wrong);
  for (let count = 0; count < 10; count++) {
    await assert.rejects(throttle.try(fromNewAddress(), wrong), { code: "busy" });
    assert.ok(await throttle.try(ANN, right));
    clock.advance(WAIT_ANYWHERE.maxMs);
    await throttle.try(fromNewAddress(), wrong);
  }
  clock.advance(WAIT_ANYWHERE.maxMs);
  assert.ok(await throttle.try(fromNewAddress(), right));
});

test("LoginThrottle.try() does not let rejected attempts evict existing counts", async () => {
  const throttle = new LoginThrottle(new ManualClock());
  for (let count = 0; count < FREE_ATTEMPTS.name; count++) await throttle.try(ANN, wrong);
  for (let count = 0; count < FREE_ATTEMPTS.address + REMEMBERED_MAX; count++)
    await throttle.try({ address: "10.0.0.2", name: `user${count}` }, wrong).catch(() => undefined);
  await assert.rejects(throttle.try(ANN, right), { code: "busy" });
});

test("LoginThrottle.try() counts an aborted attempt as a failure", async () => {
  const throttle = new LoginThrottle(new ManualClock());
  const gone = () => Promise.reject(new Error("gone"));
  for (let count = 0; count < FREE_ATTEMPTS.name; count++)
    await assert.rejects(throttle.try({ ...ANN, signal: AbortSignal.abort() }, gone), /gone/);
  await assert.rejects(throttle.try(ANN, right), { code: "busy" });
});
