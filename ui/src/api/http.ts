// Requests to the server's public API, and the state of the connection.

import { signal } from "@preact/signals";
import { MINUTE, SECOND } from "../time/range";
import type { Routes } from "./routes";

/** Longer than the server's `query_timeout` in usual installations, so that its better message comes first. */
const REQUEST_TIMEOUT = 6 * MINUTE;
const PROBE_INTERVAL = SECOND;
/** Longer addresses go into a POST: proxies commonly refuse request lines of 8 KB. */
const MAX_ADDRESS_LENGTH = 4000;
/** The header `Date` has whole seconds, so smaller differences between the clocks are noise. */
const MIN_CLOCK_ERROR = 5 * SECOND;

/** False from a request that reached no server until `/ready` succeeds. */
export const isOnline = signal(true);
/** Counts responses with status 401: the sign-in has ended. */
export const rejections = signal(0);

let clockError = 0;

/** A method and a path, such as `GET /ui/{name}`. */
export type Route = keyof Routes;
export type Parameters<R extends Route> = Routes[R]["parameters"];
export type Result<R extends Route> = Routes[R]["response"];

/** Replaces the values of JSON. Older browsers give no `context`. */
export type Reviver = (key: string, value: unknown, context?: { source?: string }) => unknown;

/** The tenant and the lifetime of requests. */
export interface Caller {
  tenant: string;
  signal?: AbortSignal;
}

export interface Call<R extends Route> extends Partial<Caller> {
  parameters?: Parameters<R>;
  body?: Routes[R]["body"];
  headers?: Record<string, string>;
}

export class ApiError extends Error {
  /** 0 if no response came. */
  readonly status: number;

  constructor(status: number, text: string) {
    super(text);
    this.status = status;
  }
}

/** The time on the server. With the browser's clock behind, `now` would hide the newest lines. */
export function now(): number {
  return Date.now() + clockError;
}

/** The interface is at `PREFIX/ui/`, and the API at `PREFIX/`. */
export function address<R extends Route>(route: R, parameters?: Parameters<R>): URL {
  let path = route.slice(route.indexOf("/"));
  const search = new URLSearchParams();
  for (const [name, values = []] of Object.entries(parameters ?? {})) {
    if (path.includes(`{${name}}`)) path = path.replace(`{${name}}`, encodeURIComponent(String(values)));
    else for (const value of [values].flat()) search.append(name, String(value));
  }
  const url = new URL(`..${path}`, location.href);
  url.search = search.toString();
  return url;
}

export async function getJson<R extends Route>(
  route: R,
  call: Call<R>,
  reviver?: Reviver,
): Promise<Result<R>> {
  const text = await request(route, call);
  try {
    return JSON.parse(text, reviver);
  } catch {
    throw new ApiError(502, `The answer to ${route} is not Larch's.`);
  }
}

/** Returns the body of a successful response. */
export async function request<R extends Route>(route: R, call: Call<R>): Promise<string> {
  const response = await openResponse(route, call);
  return overNetwork(call, response.text());
}

/** Returns a successful response before its body has arrived. */
export async function openResponse<R extends Route>(route: R, call: Call<R>): Promise<Response> {
  const response = await overNetwork(call, send(route, call));
  // A form of the server reports its success with a redirect.
  if (response.ok || (response.type === "opaqueredirect" && route.startsWith("POST"))) return response;
  const text = await overNetwork(call, response.text());
  if (response.status === 401 && !call.headers?.Authorization) rejections.value += 1;
  if (response.status === 502 || response.status === 503) void waitForServer();
  const isPage = response.headers.get("Content-Type")?.includes("html");
  throw new ApiError(response.status, (isPage ? "" : errorText(text)) || `HTTP status ${response.status}`);
}

async function send<R extends Route>(route: R, call: Call<R>): Promise<Response> {
  const url = address(route, call.parameters);
  // With this header, a 401 opens no password dialog.
  const headers: Record<string, string> = { "X-Requested-With": "larch", ...call.headers };
  // A header takes only ASCII. The server says what is wrong with other names.
  if (call.tenant) headers["X-Scope-OrgID"] = call.tenant.replace(/[^ -~]/g, "?");
  const signals = [AbortSignal.timeout(REQUEST_TIMEOUT), ...(call.signal ? [call.signal] : [])];
  const init: RequestInit = {
    method: route.split(" ")[0],
    headers,
    signal: AbortSignal.any(signals),
    redirect: "manual",
  };
  if (call.body !== undefined) {
    headers["Content-Type"] = "application/json";
    init.body = JSON.stringify(call.body);
  } else if (url.href.length > MAX_ADDRESS_LENGTH) {
    init.method = "POST";
    init.body = new URLSearchParams(url.searchParams);
    url.search = "";
  }
  const response = await fetch(url, init);
  readClock(response);
  return response;
}

async function overNetwork<T>(call: Partial<Caller>, transfer: Promise<T>): Promise<T> {
  try {
    return await transfer;
  } catch (error) {
    if (call.signal?.aborted) throw error;
    void waitForServer();
    throw new ApiError(0, "The server does not answer.");
  }
}

function readClock(response: Response) {
  const error = Date.parse(response.headers.get("Date") ?? "") - Date.now();
  if (!Number.isNaN(error)) clockError = Math.abs(error) > MIN_CLOCK_ERROR ? error : 0;
}

/** Some endpoints wrap the text in JSON. */
function errorText(body: string): string {
  try {
    return String(JSON.parse(body).error ?? body).trim();
  } catch {
    return body.trim();
  }
}

let isWaiting = false;

/** Keeps `isOnline` false until the server is ready. */
export async function waitForServer() {
  if (isWaiting) return;
  isWaiting = true;
  while (!(await isReady())) {
    isOnline.value = false;
    await new Promise((resolve) => setTimeout(resolve, PROBE_INTERVAL));
  }
  isOnline.value = true;
  isWaiting = false;
}

async function isReady(): Promise<boolean> {
  try {
    const response = await fetch(address("GET /ready"), { signal: AbortSignal.timeout(5 * PROBE_INTERVAL) });
    // A proxy need not publish this path: its 404 shows that the way is open again.
    return response.status < 500;
  } catch {
    return false;
  }
}
