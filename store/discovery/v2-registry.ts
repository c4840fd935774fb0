import { posix } from "node:path";
import { z } from "zod";
import type { V2Discovery } from "../../conf/store/discovery.ts";
import { refusal, unreachable } from "./errors.ts";
import { type HttpAsking, HttpClient } from "./http-client.ts";
import type { Registry } from "./types.ts";

/** Error codes of the v2 keys API. */
const KEY_NOT_FOUND = 100;
const KEY_EXISTS = 105;
const HISTORY_CLEARED = 401;

const nodeSchema = z.object({
  key: z.string().default(""),
  value: z.string().optional(),
  createdIndex: z.number().default(0),
});
const answerSchema = z.union([
  z.object({ node: nodeSchema.extend({ nodes: z.array(nodeSchema).default([]) }) }),
  z.object({ errorCode: z.number(), message: z.string().default("") }),
]);

/** The v2 discovery registry: a directory in the v2 keys API. Throws CodedError EDISCOVERY for unusable TLS files. */
export async function openV2Registry(discovery: V2Discovery): Promise<Registry> {
  const folder = new URL(discovery.token);
  const place = folder.origin + folder.pathname;
  const http = await HttpClient.open(discovery);

  /** `node` is undefined if the service returns the `tolerated` error code. */
  async function ask(path: string, { tolerated, ...asking }: HttpAsking & { readonly tolerated: number }) {
    const url = new URL(folder);
    const [key = "", query = ""] = path.split("?");
    url.pathname = posix.join(folder.pathname, key, ".");
    url.search = query;
    const { status, headers, body } = await http.ask(url, asking);
    const position = Number(headers["x-etcd-index"] ?? 0);
    if (status >= 500 || status === 429) throw unreachable(`Cannot use ${place}: status ${status}`);
    // A long poll that times out has an empty body.
    if (asking.isWait && status === 200 && body === "") return { node: undefined, position };
    const answer = parseAnswer(body);
    if (answer === undefined) {
      throw refusal(
        `Cannot use ${place}: discovery: bad discovery endpoint: its answer with status ${status} is not of the v2 keys API. ` +
          "A store serves that only with --enable-v2, under /v2/keys",
      );
    }
    if ("node" in answer) return { node: answer.node, position };
    if (answer.errorCode === tolerated) return { node: undefined, position };
    throw refusal(`Cannot use ${place}: ${answer.message} (error ${answer.errorCode})`);
  }

  return {
    place,
    // Use quorum reads, because a lagging member of the service would hide registrations.
    read: async ({ signal }) => {
      const size = await ask("_config/size?quorum=true", { tolerated: KEY_NOT_FOUND, signal });
      const { node, position } = await ask("?quorum=true", { tolerated: KEY_NOT_FOUND, signal });
      const registrations = (node?.nodes ?? []).map(({ key, value = "", createdIndex }) => ({
        id: posix.basename(key),
        text: value.trim(),
        order: createdIndex,
      }));
      return { sizeText: size.node && (size.node.value ?? ""), registrations, position };
    },
    add: async ({ id, text }, { signal }) => {
      await ask(`${id}?prevExist=false`, { put: { value: text }, tolerated: KEY_EXISTS, signal });
    },
    changed: async (position, { signal }) => {
      const query = `?wait=true&recursive=true&waitIndex=${position + 1}`;
      await ask(query, { isWait: true, tolerated: HISTORY_CLEARED, signal });
    },
    [Symbol.dispose]: () => http.close(),
  };
}

function parseAnswer(body: string): z.output<typeof answerSchema> | undefined {
  try {
    return answerSchema.safeParse(JSON.parse(body)).data;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return undefined;
  }
}
