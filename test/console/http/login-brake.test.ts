import assert from "node:assert/strict";
import { test } from "node:test";
import { FORGET_AFTER_MS, FREE_TRIES, LoginBrake } from "../../../ctl/console/http/login-brake.ts";
import { ManualClock } from "../../support/manual-clock.ts";

const ANN = { address: "10.0.0.1", name: "ann" };
const [wrong, right] = [async () => undefined, async () => true];

test("LoginBrake.try() doubles the wait after the free tries, also for those that come at once", async () => {
  const clock = new ManualClock();
  const brake = new LoginBrake(clock);
  const tries = await Promise.allSettled(Array.from({ length: 20 }, () => brake.try(ANN, wrong)));
  assert.equal(tries.filter(({ status }) => status === "fulfilled").length, FREE_TRIES.name);
  await assert.rejects(brake.try(ANN, right), /in 1 s/);
  clock.advance(1_000);
  await brake.try(ANN, wrong);
  await assert.rejects(brake.try(ANN, right), /in 2 s/);
  assert.ok(await brake.try({ ...ANN, address: "10.0.0.2" }, right));
  clock.advance(FORGET_AFTER_MS);
  await brake.try(ANN, wrong);
  assert.ok(await brake.try(ANN, right));
});

test("LoginBrake.try() slows an address that tries many names, although it knows one password", async () => {
  const brake = new LoginBrake(new ManualClock());
  for (let index = 0; index < FREE_TRIES.address; index++) {
    await brake.try(ANN, right);
    await brake.try({ ...ANN, name: `user${index}` }, wrong);
  }
  await assert.rejects(brake.try({ ...ANN, name: "next" }, wrong), { code: "busy" });
});

test("LoginBrake.try() does not count a try that the store has not answered", async () => {
  const brake = new LoginBrake(new ManualClock());
  for (let index = 0; index < 2 * FREE_TRIES.address; index++)
    await assert.rejects(
      brake.try(ANN, () => Promise.reject(new Error("away"))),
      /away/,
    );
});
