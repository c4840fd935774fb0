// Makes commits to the backend at WATCHED_PATH, and prints the content hash after each.
import { LmdbBackend } from "../../../store/backend/lmdb-backend.ts";
import { BackendHistory, contentHash } from "./backend-history.ts";
import { noteAcknowledged } from "./watched-disk.ts";

const COMMITS = 30;

const { WATCHED_PATH = "", WRITES_JOURNAL = "" } = process.env;
const backend = await LmdbBackend.open(WATCHED_PATH);
const history = new BackendHistory(2);
for (let commit = 0; commit < COMMITS; commit += 1) {
  history.write(backend);
  await backend.commit();
  noteAcknowledged(WRITES_JOURNAL);
  process.stdout.write(`${contentHash(backend)}\n`);
}
await backend.close();
