/** Loss reasons are stored names, on disk and in JSON. These are the ones that need other words for a reader. */
const DESCRIPTIONS: ReadonlyMap<string, string> = new Map([
  ["truncated below what was read", "truncated below the read offset"],
  ["shortened before it was read", "truncated before it was read"],
  ["replaced while the agent was down", "truncated or replaced while the agent did not have it open"],
  ["another file may have been at the path", "a file that the agent never saw may have been at the path"],
  ["gone before it was opened", "deleted or moved away before the agent could open it"],
  ["gone while nobody held it", "removed while the agent did not have it open"],
  ["deleted, and held for longer than there was room", "deleted, and deletedFiles.maxHeldBytes was exceeded"],
  ["deleted, and left by its entry", "deleted, and no longer collected by any entry"],
  [
    "deleted, and still open in another program",
    "deleted while a program still had it open; if that program writes it, make it reopen its log",
  ],
  ["compressed, and damaged", "the compressed file is corrupt"],
  ["gone with the journal of an earlier boot", "the journal of an earlier boot was not kept"],
  [
    "syslog: the port was closed while datagrams came",
    "syslog: the port was closed while datagrams were arriving",
  ],
  [
    "syslog: the disk took no more before the stop",
    "syslog: the buffer could not be written before shutdown",
  ],
]);

export function describeLossReason(reason: string): string {
  return DESCRIPTIONS.get(reason) ?? reason;
}
