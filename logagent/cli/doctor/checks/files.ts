import { counted, someOf } from "../../../../base/text/format.ts";
import { definitionOf, type Problem } from "../../../../conf/diagnostics/problems.ts";
import { folderOf, hiddenBy, letRead, type Obstacle, obstacleText } from "./access.ts";
import { type Finding, failed, orOk, warning } from "./finding.ts";
import { editConfig } from "./mends.ts";
import type { Subject } from "./subject.ts";
import { command } from "./words.ts";

/** For one entry, of each kind. */
const PROBLEMS_SHOWN_MAX = 3;

/** What the agent may not read for one reason: files in one folder, or a folder. */
export interface Denial {
  readonly obstacle: Obstacle;
  readonly kind: "files" | "folder";
  readonly paths: readonly string[];
}

/** What the agent finds for an entry with a path. */
export interface FileFacts {
  readonly pattern: string;
  /** Where the pattern begins: a folder, or the one file. */
  readonly root: string;
  /** The last part of the pattern, if `find -name` reads it as the agent does. */
  readonly namePattern: string | undefined;
  readonly readable: number;
  /** Those of the readable ones that are compressed. */
  readonly compressed: number;
  readonly denials: readonly Denial[];
  /** Other than the denials. */
  readonly problems: readonly Problem[];
  /** Those that the agent would watch. */
  readonly folders: readonly string[];
  readonly topics: readonly string[];
}

export function judgeFiles(facts: FileFacts, subject: Subject): readonly Finding[] {
  const { pattern, root, readable, compressed, denials, problems } = facts;
  const hidden = subject.hasMounts && readable > 0 ? undefined : hiddenBy(subject, root);
  if (hidden !== undefined)
    return [failed(`${pattern}: ${hidden.setting} hides it from the agent`, hidden.mend)];
  const unshown =
    Math.max(0, denials.length - PROBLEMS_SHOWN_MAX) + Math.max(0, problems.length - PROBLEMS_SHOWN_MAX);
  const findings = [
    ...denials.slice(0, PROBLEMS_SHOWN_MAX).map((denial) => judgeDenial(denial, { facts, subject })),
    ...problems.slice(0, PROBLEMS_SHOWN_MAX).map((problem) => judgeProblem(problem, subject)),
  ];
  if (unshown > 0)
    findings.push(
      failed(`${pattern}: ${counted(unshown, "problem")} more`, {
        advice: "Mend those above, and run the doctor again.",
      }),
    );
  if (readable > 0 && compressed === readable)
    findings.push(
      warning(`${pattern}: only compressed files match, and those are not shipped`, {
        advice: "Name the log itself. The agent finds its rotated files.",
      }),
    );
  if (findings.length > 0 || readable > 0)
    return orOk(findings, `${pattern}: ${counted(readable, "file")}, readable`);
  return [
    warning(`${pattern}: no file matches`, {
      advice: "See whether the path is right. If nothing has logged there yet, wait.",
      commands: [command("ls", "-la", root === pattern ? folderOf(root) : root)],
    }),
  ];
}

function judgeDenial(
  { obstacle, kind, paths }: Denial,
  { facts, subject }: { facts: FileFacts; subject: Subject },
): Finding {
  const { user } = subject;
  const folder = kind === "folder" ? obstacle.wanted : folderOf(obstacle.wanted);
  // The target of a link has a name of its own.
  const isLinked = kind === "files" && !paths.includes(obstacle.wanted);
  const name = isLinked ? undefined : facts.namePattern;
  const grant = ["setfacl", "-m", `u:${user}:r`];
  const ofFiles =
    name === undefined
      ? kind === "files"
        ? [command(...grant, obstacle.wanted)]
        : []
      : [`${command("find", folder, "-maxdepth", 1, "-type", "f", "-name", name, "-exec", ...grant)} {} +`];
  // The default entry is for the files that rotation makes.
  const mend = letRead(subject, obstacle, [
    command("setfacl", "-m", `u:${user}:rx,d:u:${user}:rX`, folder),
    ...ofFiles,
  ]);
  const named = someOf(paths);
  const text = `${facts.pattern}: user ${user} may not read ${named === facts.pattern ? "it" : named}: ${obstacleText(obstacle, named)}`;
  const advice =
    "New files get the right too, unless they are made with mode 0600. Only CAP_DAC_READ_SEARCH reads those.";
  return failed(text, { advice, ...mend });
}

function judgeProblem({ code, message }: Problem, subject: Subject): Finding {
  const { severity, advice } = definitionOf(code);
  const sentence = `${advice.charAt(0).toUpperCase()}${advice.slice(1)}.`;
  const isFixedInAgentFile = code === "path-not-allowed" || code === "network-mount";
  const fix = isFixedInAgentFile ? editConfig(subject, sentence) : { advice: sentence };
  return (severity === "error" ? failed : warning)(message, fix);
}
