export interface HttpAnswer {
  readonly status: number;
  readonly type: string;
  readonly body: string;
}

/** Answers a request that is not gRPC, in any version of HTTP. `url` is the path with its query. Never rejects. */
export type AnswerHttp = (request: { readonly method: string; readonly url: string }) => Promise<HttpAnswer>;
