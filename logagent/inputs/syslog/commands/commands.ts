import type { AgentConfig } from "../../../../conf/agent/config.ts";
import type { SyslogEntry } from "../../../../conf/collect/inputs/syslog.ts";
import { shownValue } from "../../../../conf/schema/field-issues.ts";
import type { InputCommands } from "../../input.ts";
import { auditPorts } from "./audit.ts";
import { checkSyslog } from "./doctor-checks.ts";
import { bufferGrowth, collectSyslogFacts } from "./doctor-facts.ts";

export const SYSLOG_COMMANDS: InputCommands<SyslogEntry> = {
  check({ path, syslog }, config) {
    if (!syslog.listen.startsWith("tls:") || hasCertificate(config)) return [];
    return [
      `the agent cannot listen on ${shownValue(path)}: set syslog.tls.cert and syslog.tls.key in the agent config`,
    ];
  },
  explain: ({ syslog }) => `messages received on ${syslog.listen}`,
  noPreviewReason: "preview does not listen on ports. To test the rules, preview a file of sample messages",
  async diagnose(entry, { config, target, signal }) {
    const facts = await collectSyslogFacts(entry, { signal });
    return { findings: checkSyslog(facts, { target, hasCertificate: hasCertificate(config) }) };
  },
  diskGrowth: bufferGrowth,
  audit: auditPorts,
};

function hasCertificate({ syslog: { tls } }: AgentConfig): boolean {
  return tls.cert !== undefined && tls.key !== undefined;
}
