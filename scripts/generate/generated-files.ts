import { commandReference } from "./command-reference.ts";
import { agentConfigReference, collectConfigReference, fleetFileReference } from "./config-reference.ts";
import { agentEditorSchema, collectEditorSchema, fleetEditorSchema } from "./editor-schemas.ts";
import { exampleAgentConfig } from "./example-config.ts";
import { metricReference } from "./metric-reference.ts";
import { problemReference } from "./problem-reference.ts";

/** The files that `npm run generate:docs` writes, by path from the repository root. A test fails if one is stale. */
export const GENERATED_FILES: Readonly<Record<string, () => string | Promise<string>>> = {
  "conf/examples/agent.yaml": exampleAgentConfig,
  "docs/reference/agent-config.md": agentConfigReference,
  "docs/reference/collect-config.md": collectConfigReference,
  "docs/reference/fleet-file.md": fleetFileReference,
  "docs/reference/logagent.md": () => commandReference("logagent"),
  "docs/reference/logctl.md": () => commandReference("logctl"),
  "docs/reference/logstore.md": () => commandReference("logstore"),
  "docs/reference/metrics.md": metricReference,
  "docs/reference/problems.md": problemReference,
  "schemas/agent.schema.json": () => json(agentEditorSchema()),
  "schemas/collect-config.schema.json": () => json(collectEditorSchema()),
  "schemas/fleet.schema.json": () => json(fleetEditorSchema()),
};

function json(value: object): string {
  return `${JSON.stringify(value, null, 2)}\n`;
}
