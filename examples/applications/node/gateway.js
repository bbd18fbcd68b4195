// The public side of the orchard, which calls its API: `node gateway.js`.

import express from "express";

import {
  audited,
  bind,
  compliance,
  configure,
  flush,
  getLogger,
  logError,
  logRequest,
  requestId,
} from "./app-logging.js";

configure("orchard-gateway");
const log = getLogger("orchard.gateway");
const api = process.env.API_ADDR ?? "http://127.0.0.1:8000";

async function callApi(request, path, body) {
  const headers = {
    "Content-Type": "application/json",
    "X-Request-ID": requestId(),
    "X-Forwarded-For": request.ip,
  };
  const options = {
    method: request.method,
    headers,
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(10_000),
  };
  const answer = await fetch(api + path, options);
  if (answer.status >= 500) throw new Error(`The API answered ${answer.status}`);
  return { status: answer.status, body: await answer.json() };
}

const app = express();
app.use(logRequest, express.json());

app.post("/sign-in", async (request, response) => {
  // Careless on purpose: the record gets neither the password nor the account.
  log.info(`Forwarding ${JSON.stringify(request.body)}`, { body: request.body });
  const { status, body } = await callApi(request, "/sign-in", request.body);
  bind({ user_id: body.user_id ?? null });
  response.status(status).json(body);
});

app.post("/sign-out", async (_request, response) => {
  await audited("sign-out", { sensitive: true }, () => response.clearCookie("session"));
  compliance("Session was ended", { action: "sign-out", regime: "HIPAA" });
  response.sendStatus(204);
});

app.get("/crates/:number", async (request, response) => {
  const { status, body } = await callApi(request, `/crates/${encodeURIComponent(request.params.number)}`);
  response.status(status).json(body);
});

app.use(logError);

const server = app.listen(process.env.PORT ?? 3000, "127.0.0.1", (error) => {
  if (error) throw error;
  log.info("Listening", { port: server.address().port });
});
for (const signal of ["SIGINT", "SIGTERM"]) {
  process.once(signal, () => server.close(flush));
}
