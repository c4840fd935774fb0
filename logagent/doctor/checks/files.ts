import { counted, someOf } from "../../../base/text/format.ts";
import { definitionOf, type Problem } from "../../../conf/diagnostics/problems.ts";
import { folderOf, grantRead, hiddenBy, type Obstacle, obstacleText } from "./access.ts";
import { type Finding, failed, ok, orOk, warning } from "./finding.ts";
import { editConfig } from "./fixes.ts";
import { command } from "./format.ts";
import type { Target } from "./target.ts";

/** Per entry and kind of problem. */
const PROBLEMS_SHOWN_MAX = 3;

/** Paths that are unreadable for the same reason: a directory, or files in one directory. */
export interface Denial {
  readonly obstacle: Obstacle;
  /** `files` match the pattern. `unshipped` and `unknown` are rotated files that have, or may have, unshipped lines. */
  readonly kind: "files" | "folder" | "unshipped" | "unknown";
  readonly paths: readonly string[];
}

/** What the agent would find for a file entry. */
export interface FileFacts {
  readonly pattern: string;
  /** The literal prefix of the pattern: a directory, or the file itself. */
  readonly root: string;
  /** The pattern's last component, if `find -name` interprets it as the agent does. */
  readonly namePattern: string | undefined;
  readonly readable: number;
  /** How many of the readable files are skipped because they are compressed. */
  readonly compressed: number;
  readonly denials: readonly Denial[];
  /** Problems other than the denials. */
  readonly problems: readonly Problem[];
  readonly notes?: readonly Problem[];
  /** The directories that the agent may watch, except those that only hold copies. */
  readonly folders: readonly string[];
  /** Undefined if inotify can report all changes. */
  readonly whyPolled?: string | undefined;
  readonly topics: readonly string[];
}

export function checkFiles(facts: FileFacts, target: Target): readonly Finding[] {
  const { pattern, root, readable, compressed, denials, problems } = facts;
  const hidden = target.hasMounts && readable > 0 ? undefined : hiddenBy(target, root);
  if (hidden !== undefined)
    return [failed(`${pattern}: ${hidden.setting} hides it from the agent`, hidden.fix)];
  const unshown =
    Math.max(0, denials.length - PROBLEMS_SHOWN_MAX) + Math.max(0, problems.length - PROBLEMS_SHOWN_MAX);
  const findings = [
    ...denials.slice(0, PROBLEMS_SHOWN_MAX).map((denial) => checkDenial(denial, { facts, target })),
    ...problems.slice(0, PROBLEMS_SHOWN_MAX).map((problem) => checkProblem(problem, target)),
  ];
  if (unshown > 0)
    findings.push(
      failed(`${pattern}: ${counted(unshown, "more problem")}`, {
        advice: "Fix the problems above, then run logagent doctor again.",
      }),
    );
  if (readable > 0 && compressed === readable)
    findings.push(
      warning(`${pattern}: only compressed files match, and they are not shipped`, {
        advice:
          'Set the path to the active log file. The agent finds its rotated files automatically. To ship the compressed files themselves, set "archives": true.',
      }),
    );
  const notes = (facts.notes ?? []).map(({ message }) => ok(message));
  if (findings.length > 0 || readable > 0)
    return [...orOk(findings, `${pattern}: ${counted(readable, "file")}, readable`), ...notes];
  return [
    ...notes,
    warning(`${pattern}: no file matches`, {
      advice: "Check the path. If the application has not created its log yet, no action is needed.",
      commands: [command("ls", "-la", root === pattern ? folderOf(root) : root)],
    }),
  ];
}

function checkDenial(
  { obstacle, kind, paths }: Denial,
  { facts, target }: { facts: FileFacts; target: Target },
): Finding {
  const { user } = target;
  const folder = kind === "folder" ? obstacle.wanted : folderOf(obstacle.wanted);
  // A symlink's target may not match the name pattern.
  const isLinked = kind === "files" && !paths.includes(obstacle.wanted);
  const name = isLinked ? undefined : facts.namePattern;
  const grant = ["setfacl", "-m", `u:${user}:r`];
  const isRotated = kind === "unshipped" || kind === "unknown";
  const files = isRotated ? paths : kind === "files" ? [obstacle.wanted] : [];
  const ofFiles =
    name === undefined || isRotated
      ? files.map((file) => command(...grant, file))
      : [`${command("find", folder, "-maxdepth", 1, "-type", "f", "-name", name, "-exec", ...grant)} {} +`];
  // The default ACL covers files that rotation creates later.
  const fix = grantRead(target, obstacle, [
    command("setfacl", "-m", `u:${user}:rx,d:u:${user}:rX`, folder),
    ...ofFiles,
  ]);
  const named = someOf(paths);
  const text = `${facts.pattern}: user ${user} cannot read ${named === facts.pattern ? "it" : named}: ${obstacleText(obstacle, named)}`;
  const advice =
    "The new permission also applies to future files, unless they are created with mode 0600. Reading those requires CAP_DAC_READ_SEARCH.";
  if (kind === "unknown")
    return warning(`${text}; rotated files may have unshipped lines`, { advice, ...fix });
  return failed(isRotated ? `${text}; rotated files have unshipped lines` : text, { advice, ...fix });
}

function checkProblem({ code, message }: Problem, target: Target): Finding {
  const { severity, advice } = definitionOf(code);
  const sentence = `${advice.charAt(0).toUpperCase()}${advice.slice(1)}.`;
  const isFixedInAgentFile = code === "path-not-allowed" || code === "network-mount";
  const fix = isFixedInAgentFile ? editConfig(target, sentence) : { advice: sentence };
  return (severity === "error" ? failed : warning)(message, fix);
}
