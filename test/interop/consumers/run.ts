// Runs all consumer tests in sequence on one broker. They download too much for `npm test`.
import "./all-clients.ts";
import "./tables.ts";
import "./typed-columns.ts";
import "./schemas.ts";
import "./to-elasticsearch.ts";
import "./to-loki.ts";
import "./normalized.ts";
import "./released.ts";
