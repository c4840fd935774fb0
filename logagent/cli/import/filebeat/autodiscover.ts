// Autodiscover starts an input for each container. An entry instead reads all containers' logs, and filters by metadata.
import { type Scope, Unsupported } from "../source/options.ts";
import type { Draft } from "../target/draft.ts";
import {
  addDockerMetadata,
  addPodMetadata,
  isDockerLog,
  isPodLog,
  POD_PATH_NOTE,
} from "../target/metadata.ts";
import { not, type Predicate } from "../target/predicates.ts";
import { RecordModel } from "../target/record.ts";
import { convertEnabledInput, convertInput, type InputContext } from "./inputs.ts";
import { convertCondition } from "./values.ts";

/** In a template's paths, the container's ID stands for any container. */
export const CONTAINER_IDS = {
  "data.container.id": "*",
  "data.docker.container.id": "*",
  "data.kubernetes.container.id": "*",
};

const DOCKER_LOGS = "/var/lib/docker/containers/*/*-json.log";
const POD_LOGS = "/var/log/pods/*/*/*.log";
const POD_LINKS = "/var/log/containers/*.log";
const ENABLED_HINT = "co.elastic.logs/enabled";
const CLIENT =
  /^(host|node|scope|ssl\.|cleanup_timeout|kube_config|kube_client_options|sync_period|in_cluster)/;

export function convertProvider(provider: Scope, context: InputContext): Draft[] {
  const type = provider.text("type");
  if (type !== "docker" && type !== "kubernetes")
    throw new Unsupported("the importer converts only the docker and kubernetes providers");
  provider.markRest("unnecessary", "logagent finds the containers by their log files", CLIENT);
  if (provider.isOn("labels.dedot")) provider.text("labels.dedot");

  const templates = provider.at("templates").children();
  const drafts = templates.flatMap(
    (template) => template.attempt(() => convertTemplate(template, provider, context)) ?? [],
  );
  const hints = provider.at("hints");
  if (!hints.flag("enabled")) {
    hints.markRest("unnecessary", "hints are disabled");
    return drafts;
  }
  const hinted = hints.attempt(() => {
    if (templates.length > 0)
      throw new Unsupported("logagent cannot select the containers that match no template");
    return convertHints(hints, provider, context);
  });
  return [...drafts, ...(hinted ?? [])];
}

function convertTemplate(template: Scope, provider: Scope, context: InputContext): Draft[] {
  const inputs = template.at("config").children();
  const drafts = inputs.flatMap((input) => input.attempt(() => convertInput(input, context)) ?? []);
  for (const draft of drafts) {
    addMetadata(draft, provider);
    const fields = draft.settings.docker ? dockerEvent() : draft.record;
    draft.drop(not(convertCondition(template.at("condition"), fields)), template.at("condition"));
  }
  return drafts;
}

function convertHints(hints: Scope, provider: Scope, context: InputContext): Draft[] {
  const config = hints.at("default_config");
  const isOptIn = !config.flag("enabled", true);
  const isDocker = provider.peek("type") === "docker";
  const input = config.at("type").exists
    ? config
    : hints.only("enabled").withDefaults({ type: "container", paths: [isDocker ? DOCKER_LOGS : POD_LINKS] });
  const drafts = convertEnabledInput(input, context);
  for (const draft of drafts) {
    addMetadata(draft, provider);
    if (!isDocker) draft.settings.kubernetes = { ...draft.settings.kubernetes, annotations: [ENABLED_HINT] };
    const name = `${isDocker ? "docker.labels" : "kubernetes.annotations"}.${ENABLED_HINT}`;
    const hintIs = (equals: string): Predicate => ({ kind: "field", name, test: { equals } });
    draft.drop(isOptIn ? not(hintIs("true")) : hintIs("false"), hints.at("enabled"));
  }
  hints
    .at("enabled")
    .mark("differs", `only the hint ${ENABLED_HINT} is followed, so all containers get the same rules`);
  return drafts;
}

function addMetadata(draft: Draft, provider: Scope): void {
  const { settings, record } = draft;
  if (provider.peek("type") === "docker") {
    if (!isDockerLog(draft)) throw new Unsupported("Docker's metadata needs a path in Docker's directory");
    addDockerMetadata(draft);
    record.move({ from: ["container", "labels"], to: ["docker", "container", "labels"] });
    return;
  }
  const isAnyContainer = /\/containers\/[*/-]+(json)?\.log$/.test(settings.path ?? "");
  if (isAnyContainer) {
    settings.path = POD_LOGS;
    draft.pathOption.mark("differs", POD_PATH_NOTE);
  }
  if (!isPodLog(draft)) throw new Unsupported("pod metadata needs paths in /var/log/pods");
  addPodMetadata(draft, provider.at("type"), "filebeat");
}

/** The fields that a template's condition can test. They have other names than those of the record. */
function dockerEvent(): RecordModel {
  const event = new RecordModel({ name: "message", path: ["message"] });
  event.removeLine();
  for (const prefix of ["container", "docker.container"])
    event.addFromSchema({
      [`${prefix}.id`]: { condition: "docker.id" },
      [`${prefix}.name`]: { condition: "docker.name" },
      [`${prefix}.labels`]: { condition: "docker.labels", isOpen: true },
      [prefix === "container" ? "container.image.name" : `${prefix}.image`]: { condition: "docker.image" },
    });
  return event;
}
