// Prints all services under PREFIX as one line of JSON, at startup and after each change.
//   node discover.js /services/web/
import { keepRunning } from "./connect.js";

const [prefix = "/services/"] = process.argv.slice(2);
let printed;

await keepRunning(async (client) => {
  const { header, kvs } = await client.getAll().prefix(prefix).exec();
  const services = new Map(kvs.map(({ key, value }) => [key.toString(), value.toString()]));
  print(services);

  // Start the watch at the revision after the read, so that no change is missed.
  const next = String(BigInt(header.revision) + 1n);
  const watcher = client.watch().prefix(prefix).startRevision(next).watcher();
  watcher.on("data", ({ events }) => {
    for (const { type, kv } of events) {
      if (type === "Put") services.set(kv.key.toString(), kv.value.toString());
      else services.delete(kv.key.toString());
    }
    print(services);
  });

  // After a disconnect, reread everything: the missed revisions may be compacted, or the store may have been restored
  // from a backup. The last list remains valid until then.
  const reason = await new Promise((resolve) => watcher.on("error", resolve).on("disconnected", resolve));
  watcher.cancel().catch(console.error);
  throw reason;
});

/** @param {Map<string, string>} services */
function print(services) {
  const line = JSON.stringify(Object.fromEntries([...services].sort()));
  if (line !== printed) console.log(line);
  printed = line;
}
