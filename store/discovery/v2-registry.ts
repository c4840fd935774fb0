import { posix } from "node:path";
import { z } from "zod";
import type { V2Discovery } from "../../conf/store/discovery.ts";
import { discoveryError, unreachable } from "./errors.ts";
import { HttpClient, type RequestOptions } from "./http-client.ts";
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
const responseSchema = z.union([
  z.object({ node: nodeSchema.extend({ nodes: z.array(nodeSchema).default([]) }) }),
  z.object({ errorCode: z.number(), message: z.string().default("") }),
]);

/** The v2 discovery registry: a directory in the v2 keys API. Throws CodedError EDISCOVERY for unusable TLS files. */
export async function openV2Registry(discovery: V2Discovery): Promise<Registry> {
  const folder = new URL(discovery.token);
  const location = folder.origin + folder.pathname;
  const http = await HttpClient.open(discovery);

  /** `node` is undefined if the service returns the `tolerated` error code. */
  async function request(
    path: string,
    { tolerated, ...options }: RequestOptions & { readonly tolerated: number },
  ) {
    const url = new URL(folder);
    const [key = "", query = ""] = path.split("?");
    url.pathname = posix.join(folder.pathname, key, ".");
    url.search = query;
    const { status, headers, body } = await http.request(url, options);
    const position = Number(headers["x-etcd-index"] ?? 0);
    if (status >= 500 || status === 429) throw unreachable(`Cannot use ${location}: status ${status}`);
    // A long poll that times out has an empty body.
    if (options.isWait && status === 200 && body === "") return { node: undefined, position };
    const response = parseResponse(body);
    if (response === undefined) {
      throw discoveryError(
        `Cannot use ${location}: discovery: bad discovery endpoint: the response (status ${status}) is not from a v2 keys API. ` +
          "A store serves that API under /v2/keys, and only with --enable-v2",
      );
    }
    if ("node" in response) return { node: response.node, position };
    if (response.errorCode === tolerated) return { node: undefined, position };
    throw discoveryError(`Cannot use ${location}: ${response.message} (error ${response.errorCode})`);
  }

  return {
    location,
    // Use quorum reads, because a lagging member of the service would hide registrations.
    read: async ({ signal }) => {
      const size = await request("_config/size?quorum=true", { tolerated: KEY_NOT_FOUND, signal });
      const { node, position } = await request("?quorum=true", { tolerated: KEY_NOT_FOUND, signal });
      const registrations = (node?.nodes ?? []).map(({ key, value = "", createdIndex }) => ({
        id: posix.basename(key),
        text: value.trim(),
        order: createdIndex,
      }));
      return { sizeText: size.node && (size.node.value ?? ""), registrations, position };
    },
    add: async ({ id, text }, { signal }) => {
      await request(`${id}?prevExist=false`, { put: { value: text }, tolerated: KEY_EXISTS, signal });
    },
    changed: async (position, { signal }) => {
      const query = `?wait=true&recursive=true&waitIndex=${position + 1}`;
      await request(query, { isWait: true, tolerated: HISTORY_CLEARED, signal });
    },
    [Symbol.dispose]: () => http.close(),
  };
}

function parseResponse(body: string): z.output<typeof responseSchema> | undefined {
  try {
    return responseSchema.safeParse(JSON.parse(body)).data;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return undefined;
  }
}
