// `node test/interop/consumers/run.ts`: all readers, one after the other, on one broker. They fetch too much for `npm test`.
import "./all-clients.ts";
import "./tables.ts";
import "./schemas.ts";
import "./to-elasticsearch.ts";
import "./to-loki.ts";
import "./released.ts";
