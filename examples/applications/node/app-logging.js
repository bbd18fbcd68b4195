// Structured logging for Node.js services with Express. Copy this file. It reads the variables LOG_* and LARCH_*.

import { AsyncLocalStorage } from "node:async_hooks";
import { createHmac, randomBytes, randomUUID } from "node:crypto";
import { basename } from "node:path";
import { Writable } from "node:stream";

import { OTLPLogExporter } from "@opentelemetry/exporter-logs-otlp-http";
import { resourceFromAttributes } from "@opentelemetry/resources";
import { BatchLogRecordProcessor, LoggerProvider } from "@opentelemetry/sdk-logs";
import winston from "winston";
import DailyRotateFile from "winston-daily-rotate-file";

const { env } = process;
const { format, transports } = winston;

// The names of Python, so that one query fits both.
const levels = { critical: 0, error: 1, warning: 2, info: 3, debug: 4 };
const output = winston.createLogger({
  levels,
  level: env.LOG_LEVEL?.toLowerCase() ?? "info",
  format: format.json(),
});
const context = new AsyncLocalStorage();
let provider;

/** Starts the outputs. LOG_SERVICE replaces the name. */
export function configure(name) {
  const service = env.LOG_SERVICE ?? name;
  const environment = env.LOG_ENVIRONMENT ?? "development";
  output.defaultMeta = { service, environment };
  // A logging failure must not end the process.
  output.on("error", (error) => console.error(`Logging failed: ${error.message}`));
  output.add(
    new transports.Console({
      silent: env.LOG_CONSOLE === "false",
      format: environment === "production" ? undefined : format.simple(),
    }),
  );
  if (env.LOG_FILE) {
    const options = { flags: "a", mode: 0o600 };
    output.add(
      new DailyRotateFile({ filename: `${env.LOG_FILE}.%DATE%`, utc: true, maxFiles: "14d", options }),
    );
  }
  if (env.LARCH_ADDR) {
    // OpenTelemetry sends batches and retries. A full queue drops lines.
    const headers = env.LARCH_TOKEN ? { Authorization: `Bearer ${env.LARCH_TOKEN}` } : {};
    const exporter = new OTLPLogExporter({ url: `${env.LARCH_ADDR}/otlp/v1/logs`, headers });
    const resource = resourceFromAttributes({
      "service.name": service,
      "deployment.environment.name": environment,
    });
    provider = new LoggerProvider({ resource, processors: [new BatchLogRecordProcessor({ exporter })] });
    const larch = provider.getLogger("app-logging");
    const write = (line, _encoding, done) => done(void larch.emit({ body: line.toString() }));
    output.add(new transports.Stream({ stream: new Writable({ write }), eol: "" }));
  }
}

/** Sends the lines that still wait. Call it before the process ends. */
export async function flush() {
  await provider?.shutdown().catch((error) => console.error(`Logging failed: ${error.message}`));
}

/** Returns an object with a function for each level: `log.info("Crate packed", { apples: 12 })`. */
export function getLogger(logger) {
  const write = (level) => (message, fields) => {
    if (!output.isLevelEnabled(level)) return;
    const shared = { request_id: null, user_id: null, route: null, ...context.getStore() };
    output.log(
      redact({
        timestamp: new Date().toISOString(),
        logger,
        ...callSite(),
        ...shared,
        ...fields,
        level,
        message,
      }),
    );
  };
  return Object.fromEntries(Object.keys(levels).map((level) => [level, write(level)]));
}

function callSite() {
  // The stack starts with a title, this function and the one that logs.
  const [, name, file, line] = /at (?:(.+) \()?(.+):(\d+):\d+/.exec(new Error().stack.split("\n")[3]) ?? [];
  return { module: basename(file ?? "", ".js"), function: name ?? null, line: Number(line) };
}

// The end of a name counts, so `access_token` is hidden and `token_lifetime` is not.
const NAMES = String.raw`password|passwd|secret|token|api[_-]?key|authorization|cookie|otp|(?<![\w-])code`;
const SECRET_NAME = new RegExp(`(?:${NAMES})$`, "i");
const AFTER_NAME = String.raw`(?:${NAMES})\\*["']?\s*[:=]\s*|Bearer |\bcode (?:is )?(?=\d{6})`;
// The password of a URL, and a JSON Web Token.
const NAMELESS = String.raw`://[^\s/:@]*:(?=[^\s/@]+@)|(?<![\w-])(?=eyJ[\w-]+\.)`;
// A string may be cut, or be inside another one.
const QUOTED = String.raw`"(?:\\.|[^"\\])*"?|'(?:\\.|[^'\\])*'?|\\".*?(?:(?<!\\)\\"|$)`;
const SECRET_IN_TEXT = new RegExp(
  String.raw`(${AFTER_NAME}|${NAMELESS})(?:${QUOTED}|(?:Bearer |Basic )?\S+)`,
  "gis",
);
const EMAIL = String.raw`[\w.+-]{1,64}(?:@|%40)[\w-]+(?:\.[\w-]+)*\.[a-z]{2,}`;
// Not the version in `Chrome/120.0.0.0`.
const IPV4 = String.raw`(?<![\w.])(?!\d+\.\d+\.0\.0\b)(?:\d{1,3}\.){3}\d{1,3}(?!\.?\w)`;
const IPV6 = String.raw`(?<![\w:])(?:(?:[0-9a-f]{1,4}:){7}|(?:[0-9a-f]{1,4}:){0,6}[0-9a-f]{0,4}::(?:[0-9a-f]{1,4}:){0,6})[0-9a-f]{1,4}(?![\w.])`;
const PERSONAL = new RegExp(`${EMAIL}|${IPV4}|${IPV6}`, "gi");
// Without a common key, each process has its own pseudonyms.
const KEY = env.LOG_PSEUDONYM_KEY || randomBytes(32);
// An object may contain itself.
const MAX_DEPTH = 6;

function pseudonym(found) {
  const address = found.toLowerCase().replace("%40", "@");
  return `anon-${createHmac("sha256", KEY).update(address).digest("hex").slice(0, 16)}`;
}

/** Returns a copy of any value without secrets, and with pseudonyms for email and IP addresses. */
function redact(value, depth = 0) {
  if (typeof value === "string") {
    return value.replace(SECRET_IN_TEXT, "$1[redacted]").replace(PERSONAL, pseudonym);
  }
  if (value === null || typeof value !== "object" || value instanceof Date) return value;
  if (Buffer.isBuffer(value)) return redact(value.toString());
  if (depth === MAX_DEPTH) return "[nested]";
  if (Array.isArray(value)) return value.map((inner) => redact(inner, depth + 1));
  const fields =
    value instanceof Error ? { type: value.name, message: value.message, stack: value.stack } : value;
  const safe = ([name, inner]) => [
    redact(name),
    SECRET_NAME.test(name) ? "[redacted]" : redact(inner, depth + 1),
  ];
  return Object.fromEntries(Object.entries(fields).map(safe));
}

const requestLog = getLogger("requests");
const auditLog = getLogger("audit");
const millisecondsSince = (start) => Math.round((performance.now() - start) * 10) / 10;

/** Adds fields, such as `user_id`, to all further records of the request. */
export function bind(fields) {
  Object.assign(context.getStore() ?? {}, fields);
}

/** Send it as X-Request-ID when you call another service. */
export function requestId() {
  return context.getStore()?.request_id;
}

/** The first middleware. */
export function logRequest(request, response, next) {
  // Callers choose the id, and it appears in every record and in a header.
  const given = request.get("x-request-id") ?? request.get("x-correlation-id") ?? "";
  const { method, path, ip } = request;
  const shared = {
    request_id: /^[\w.-]{1,128}$/.test(given) ? given : randomUUID(),
    // After routing, /crates/7 becomes /crates/:number.
    get route() {
      return `${method} ${request.route ? request.baseUrl + request.route.path : path}`;
    },
  };
  const start = performance.now();
  const writeHead = response.writeHead;
  response.writeHead = (...parts) => {
    response.set({ "X-Request-ID": shared.request_id, "X-Process-Time-Ms": millisecondsSince(start) });
    return writeHead.apply(response, parts);
  };
  const logEnd = () =>
    requestLog.info("Request finished", { status: response.statusCode, took_ms: millisecondsSince(start) });
  response.on("close", () => context.run(shared, logEnd));
  context.run(shared, () => {
    requestLog.info("Request started", { method, path, address: ip, user_agent: request.get("user-agent") });
    next();
  });
}

/** The last middleware. Express knows a handler of errors by its four parameters. */
export function logError(error, _request, response, _next) {
  // A parser's message about an invalid body quotes that body.
  const isCallers = error.status >= 400 && error.status < 500;
  if (!isCallers) requestLog.error("Unhandled exception", { exception: error });
  if (response.headersSent) return response.destroy();
  const body = {
    error: isCallers ? "Invalid request" : "Internal error",
    request_id: requestId(),
    time: new Date(),
  };
  response.status(isCallers ? error.status : 500).json(body);
}

/** Records the outcome of an operation. A failure is an error, and is thrown again. */
export async function audited(operation, { sensitive = false }, work) {
  const start = performance.now();
  try {
    const result = await work();
    auditLog.info("Audit", { operation, sensitive, outcome: "success", took_ms: millisecondsSince(start) });
    return result;
  } catch (exception) {
    auditLog.error("Audit", {
      operation,
      sensitive,
      outcome: "failure",
      took_ms: millisecondsSince(start),
      exception,
    });
    throw exception;
  }
}

/** Records an action that a regime such as HIPAA wants to be on file. */
export function compliance(message, { action, regime }) {
  auditLog.info(`[AUDIT] ${message}`, { action, regime, audit_time: new Date() });
}
