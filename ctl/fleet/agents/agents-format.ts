import { UsageError } from "../../errors.ts";
import { fieldsWriter } from "../../format/fields-writer.ts";
import type { FormatName, FormatOptions } from "../../format/format.ts";
import { goJson } from "../../format/go-json.ts";
import { drawTable } from "../../format/table.ts";
import { agentFields, agentJson, agentRows } from "./agent-format.ts";
import type { AgentReport } from "./report.ts";

type AgentsWriter = (list: readonly AgentReport[]) => void;

/**
 * How the agents are written in each format. It stands apart from what etcdctl has too: the schema of their status comes with
 * it, and a `put` has no use for that.
 */
export function agentsWriter(name: FormatName, options: FormatOptions): AgentsWriter {
  switch (name) {
    case "simple":
    case "table":
      return (list) => options.out(drawTable(agentRows(list, options)));
    case "json":
      return (list) => options.out(`${goJson(list.map(agentJson))}\n`);
    case "fields":
      return writeFields(options);
    case "protobuf":
      throw new UsageError("protobuf not supported as output format");
    default:
      return name satisfies never;
  }
}

function writeFields(options: FormatOptions): AgentsWriter {
  const { field, text, gap } = fieldsWriter(options);
  return (list) => {
    for (const agent of list) {
      for (const [name, value] of agentFields(agent)) {
        if (typeof value === "string") text(name, value);
        else field(name, value);
      }
      gap();
    }
  };
}
