// One of many workers. It claims a job, runs COMMAND with the job's text as the last argument, and writes a report.
//   node work.js "$(hostname)" gzip --verbose
//   logctl put /workers/jobs/1 /var/log/old.log       adds a job; each needs a unique id
//   logctl get --prefix /workers/claims/              shows which worker has which job
//   logctl get --prefix /workers/reports/             shows the result of each job
import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { keepRunning } from "./connect.js";

const TTL_SECONDS = Number(process.env.TTL ?? 10);
/** Keep this above the number of workers. */
const JOBS_READ_MAX = 500;
const IDLE_MS = 1_000;
const [worker, command, ...args] = process.argv.slice(2);
if (command === undefined) throw new Error("usage: node work.js NAME COMMAND...");

await keepRunning(async (client) => {
  const store = client.namespace("/workers/");
  // If this worker crashes, its claim expires with the lease and the job becomes available again.
  const lease = store.lease(TTL_SECONDS);
  const lost = new AbortController();
  lease.on("lost", (error) => lost.abort(error));
  try {
    const leaseId = await lease.grant();
    for (;;) {
      lost.signal.throwIfAborted();
      const job = await freeJob(store);
      if (job === undefined) await sleep(IDLE_MS);
      else await claimAndWork(store, { job, leaseId, signal: lost.signal });
    }
  } finally {
    lease.release();
  }
});

/** Picks a random unclaimed job, so that the workers do not all compete for the same one. */
async function freeJob(store) {
  const { kvs } = await store.getAll().prefix("jobs/").limit(JOBS_READ_MAX).exec();
  const claims = new Set(await store.getAll().prefix("claims/").keys());
  const free = kvs
    .map((kv) => ({ id: kv.key.toString().slice("jobs/".length), kv }))
    .filter(({ id }) => !claims.has(`claims/${id}`));
  return free[Math.floor(Math.random() * free.length)];
}

async function claimAndWork(store, { job: { id, kv }, leaseId, signal }) {
  const claim = `claims/${id}`;
  const claimed = await store
    .if(claim, "Create", "==", 0)
    .and(`jobs/${id}`, "Mod", "==", kv.mod_revision)
    .then(store.put(claim).value(worker).lease(leaseId))
    .commit();
  if (!claimed.succeeded) return;

  const report = await new Promise((resolve) => {
    execFile(command, [...args, kv.value.toString()], { signal }, (error, output) =>
      resolve(JSON.stringify({ worker, output, error: error?.message })),
    );
  });
  signal.throwIfAborted();

  // The report is written only if this exact claim still exists. A job may run twice, but it gets one report.
  const reported = await store
    .if(claim, "Create", "==", claimed.header.revision)
    .then(
      store.put(`reports/${id}`).value(report),
      store.delete().key(`jobs/${id}`),
      store.delete().key(claim),
    )
    .commit();
  console.log(`job ${id}: ${reported.succeeded ? "reported" : "the claim was lost"}`);
}
