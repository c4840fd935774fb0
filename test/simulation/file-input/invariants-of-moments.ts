import type { Checkpoint } from "../../../logagent/state/checkpoints/checkpoint.ts";
import { checkInvariant } from "../../support/simulation/violation.ts";
import type { AgentLife } from "./agent-life.ts";
import type { Content } from "./content.ts";
import type { Facts } from "./facts.ts";
import { ENOUGH } from "./plan.ts";

/** At every moment: what the agent that lives has in its checkpoints, and of the files that it holds. */
export function checkAccount({ ids, world }: Facts, { source, checkpoints }: AgentLife): void {
  for (const record of checkpoints.all()) {
    checkSums(record);
    const { id, offset } = record;
    const contents = ids.contentsOf(id, world.contents);
    const holds = offset === 0 || contents.some((content) => content.settled.has(0, offset));
    checkInvariant(
      "a checkpoint says what is settled",
      holds,
      () => `${id}: ${offset}, ${contents.join(", ")}`,
    );
  }
  for (const file of source?.files ?? []) {
    const { id } = file.checkpoint;
    const contents = ids.contentsOf(id, world.contents);
    const isSent =
      file.cursor.offset === 0 || contents.some((content) => content.sent.has(0, file.cursor.offset));
    checkInvariant("what is passed over was sent", isSent, () => `${id}: ${file.cursor.offset}`);
  }
}

/** What was seen of a content is acknowledged, lost, or held. */
function checkSums({ id, seen, offset, account }: Checkpoint): void {
  const { acked, lost, framed, read } = account;
  const isWhole = account.seen === acked + lost + (seen - offset) && seen >= offset;
  checkInvariant("what was seen is acked, lost or held", isWhole, () =>
    JSON.stringify({ id, seen, offset, account }),
  );
  checkInvariant("acked <= framed <= read", acked <= framed && framed <= read, () =>
    JSON.stringify({ id, account }),
  );
}

/** When the last descriptor of a file is closed by a task that goes on. */
export function checkLetGo(facts: Facts, content: Content): void {
  if (content.isCut) return;
  const gap = content.settled.firstGap(content.seen);
  if (gap === undefined) return;
  const isSaid = facts.lossRecords.some((loss) => facts.mayName(loss.file, content));
  // It may give way to other files, or to the copies of its earlier contents. It is opened again by its name.
  const wasTruncated = facts.world.contents.some(({ inode, isCut }) => isCut && inode === content.inode);
  const isFoundAgain =
    (facts.plan.openFilesMax < ENOUGH || wasTruncated) && (facts.hasMatch(content) || facts.isOvertaken);
  checkInvariant(
    "a file is held until it is shipped",
    isSaid || isFoundAgain,
    () => `[${gap.from}, ${gap.to}) of ${content}`,
  );
}
