// Sends numbered records with one client: send.cjs NAME ADDRESS KEY BATCHES SIZE. Fails unless all are acknowledged.

const [name, address, key, count, size] = process.argv.slice(2);
const padding = "x".repeat(200);
const serverUrl = `http://${address}`;

function fail(error) {
  console.error(error);
  process.exit(1);
}

// `require` looks in NODE_PATH, and `import` does not.
const load = (package_) => import(require.resolve(package_));

async function sendAll(log, flush) {
  for (let number = 0; number < count * size; number++) {
    log(number);
    if ((number + 1) % size === 0) {
      // Winston passes records to its transports in a later tick.
      await new Promise(setImmediate);
      await flush();
    }
  }
}

function withWinston(transport) {
  const logger = require("winston").createLogger({ defaultMeta: { service: "peer" }, transports: [transport] });
  return (number) => logger.warn(`record ${number} sent`, { padding });
}

const clients = {
  async "seq-logging"() {
    const { Logger } = await load("seq-logging");
    const logger = new Logger({ serverUrl, apiKey: key, onError: fail });
    const event = (number) => ({
      level: "Warning",
      messageTemplate: "record {number} sent",
      properties: { number, Application: "peer", padding },
      exception: number === 0 ? "Error: no stock" : undefined,
    });
    await sendAll((number) => logger.emit(event(number)), () => logger.flush());
  },

  async "winston-seq"() {
    const { SeqTransport } = await load("@datalust/winston-seq");
    const transport = new SeqTransport({ serverUrl, apiKey: key, onError: fail });
    await sendAll(withWinston(transport), () => transport.flush());
  },

  async "winston-elasticsearch"() {
    const { ElasticsearchTransport } = require("winston-elasticsearch");
    const clientOpts = { node: `${serverUrl}/elasticsearch`, auth: { apiKey: key } };
    const transport = new ElasticsearchTransport({ index: "shop", clientOpts });
    // The transport does not tell what was acknowledged, but its client does.
    let acknowledged = 0;
    transport.client.diagnostic.on("response", (error, result) => {
      if (!error && result.body?.errors === false) acknowledged += result.body.items.length;
    });
    transport.on("error", fail);
    let logged = 0;
    const log = withWinston(transport);
    await sendAll(
      (number) => {
        logged++;
        log(number);
      },
      async () => {
        while (acknowledged < logged) await new Promise((resolve) => setTimeout(resolve, 100));
      },
    );
  },

  async "winston-loki"() {
    const LokiTransport = require("winston-loki");
    const options = { host: serverUrl, basicAuth: `any:${key}`, json: true, interval: 0.1, labels: { app: "peer" } };
    const transport = new LokiTransport(options);
    // After an error, it would wait for a minute.
    transport.batcher.circuitBreakerInterval = 1000;
    await sendAll(withWinston(transport), async () => {
      // A flush also ends if its batch has failed and waits for a retry.
      do await transport.flush();
      while (transport.batcher.batch.streams.length > 0);
    });
  },
};

clients[name]().then(() => process.exit(0), fail);
