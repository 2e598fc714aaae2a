// Requests to api/v1, with this tab's token. URLs are relative, so a proxy can serve the UI under any path.

/**
 * @typedef {{elapsed_ms: number, view_age_ms: number, hints: string[], degraded: string[]}} Info
 * @typedef {{address: string, namespace: string, deployment?: string, pod?: string, container?: string,
 *   timestamp: string, severity: string, body: string, message: string, pattern_count?: number,
 *   attributes?: Record<string, unknown>, fields: Record<string, string>, trace_id?: string,
 *   highlights?: {body: number[][], message: number[][]}}} Row
 * @typedef {{change: string, namespace: string, deployment: string, severity: string, message: string,
 *   variants: number, count: number, factor: number | null, at: string, series: number[], query: string,
 *   example: Row | null}} Change
 * @typedef {{namespace: string, deployment: string, at: string, message: string}} Rollout
 * @typedef {{kind: string, namespace: string, deployment: string, at: string, message: string,
 *   query: string, example?: string}} Evidence
 * @typedef {{namespace: string, deployment: string, at: string, query: string, evidence: Evidence[],
 *   fields: {field: string, value: string, share: number, other_share: number, query: string}[]}} Suspect
 * @typedef {{id: string, message: string, count: number, share: number, variants?: number, query?: string,
 *   bytes?: number, example: Row}} Pattern
 * @typedef {{trace_id: string, duration_ms: number, longest_gap_row: number | null, truncated: boolean,
 *   info: Info, rows: (Row & {offset_ms: number, gap_ms: number})[]}} Trace
 * @typedef {{name: string, kind: "group" | "time" | "aggregate" | "field", approximate: boolean,
 *   unit?: string}} Column
 * @typedef {string | number | boolean | null} Cell
 * @typedef {{columns: Column[], rows: Record<string, Cell>[], truncated: boolean, info: Info}} Table
 * @typedef {{count: number, start: string | null, step_s: number,
 *   series: Record<string, number[]>}} Histogram
 * @typedef {{rows: Row[], next_page: string | null, truncated: boolean, info: Info}} Lines
 * @typedef {{
 *   search: (Lines | Table) & {language?: string},
 *   changes: {changes: Change[], changes_total: number, rollouts: Rollout[], since: string,
 *     new_since: string, until: string, info: Info, suspects?: Suspect[], shifts?: Evidence[],
 *     summary?: string, has_clear_cause?: boolean, explanation?: string, chain?: Evidence[]},
 *   patterns: {patterns: Pattern[], patterns_total: number, info: Info},
 *   trace: Trace,
 *   histogram: Histogram,
 *   count: {count: number, values_total: number, values: {value: string, count: number}[]},
 *   context: {before: Row[], after: Row[]},
 *   fields: {fields: string[]},
 *   namespaces: {namespaces: {name: string, entries: number, indexes?: string[]}[]},
 * }} Responses
 * @typedef {Record<string, string | number | boolean | undefined>} Params
 */

export const TOKEN_KEY = "siltstone-token";

export class ApiError extends Error {
  /** @param {string} message @param {number} status 0 if there was no response */
  constructor(message, status) {
    super(message);
    this.status = status;
  }
}

/** @type {(endpoint: string, params: Params, signal?: AbortSignal) => Promise<Response>} */
async function send(endpoint, params, signal) {
  const token = sessionStorage.getItem(TOKEN_KEY);
  const headers = { "content-type": "application/json", ...(token && { authorization: `Bearer ${token}` }) };
  const response = await fetch(`api/v1/${endpoint}`, {
    method: "POST",
    body: JSON.stringify(params),
    headers,
    signal,
  }).catch(() => {
    signal?.throwIfAborted();
    throw new ApiError("The server is unreachable.", 0);
  });
  if (response.ok) return response;
  const body = await response.json().catch(() => ({}));
  throw new ApiError(
    body.error ?? body.message ?? `The server returned ${response.status} ${response.statusText}.`,
    response.status,
  );
}

/**
 * @type {<E extends keyof Responses>(endpoint: E, params: Params, signal?: AbortSignal) =>
 *   Promise<Responses[E]>}
 */
export async function fetchJson(endpoint, params, signal) {
  const body = await (await send(endpoint, params, signal)).json();
  signal?.throwIfAborted();
  return body;
}

/** Runs a query that returns no table. @type {(params: Params, signal?: AbortSignal) => Promise<Lines>} */
export const fetchLines = (params, signal) =>
  /** @type {Promise<Lines>} */ (fetchJson("search", params, signal));

/** A line's fields as text. As in queries, an attribute hides a field of the body. @param {Row} row */
export const fieldsOf = (row) =>
  new Map(Object.entries({ ...row.fields, ...row.attributes }).map(([name, value]) => [name, String(value)]));

/**
 * Fetches an export. Fails if the response is incomplete.
 * @type {(params: Params, signal: AbortSignal) => Promise<Blob>}
 */
export const download = async (params, signal) => (await send("export", params, signal)).blob();

/**
 * Yields the frames of a live tail until the server ends it.
 * @param {Params} params
 * @param {AbortSignal} signal
 * @returns {AsyncGenerator<{rows: Row[], dropped: number}>}
 */
export async function* tail(params, signal) {
  const reader = (await send("tail", params, signal)).body?.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = "", read; (read = await reader?.read()) && !read.done;) {
    const lines = (rest + read.value).split("\n");
    rest = lines.pop() ?? "";
    for (const frame of lines.filter(Boolean).map((line) => JSON.parse(line))) {
      signal.throwIfAborted();
      if (frame.error) throw new ApiError(frame.error, 0);
      yield frame;
    }
  }
}
