"""Sends numbered records with one client: send.py NAME ADDRESS KEY BATCHES SIZE. Fails unless all are acknowledged."""

import importlib
import logging
import sys
from datetime import datetime, timezone

name, address, key = sys.argv[1:4]
count, size = int(sys.argv[4]), int(sys.argv[5])
batches = [range(first, first + size) for first in range(0, count * size, size)]
PADDING = "x" * 200


def seqlog(use_clef):
    import seqlog

    failures = []
    seqlog.set_callback_on_failure(failures.append)
    seqlog.set_global_log_properties(Application="peer")
    handler = seqlog.log_to_seq(
        f"http://{address}", api_key=key, level=logging.INFO, batch_size=size, use_clef=use_clef
    )
    logger = logging.getLogger("shop")
    for batch in batches:
        for number in batch:
            logger.warning("record {number} sent", number=number, cart={"items": 2}, padding=PADDING)
    handler.log_queue.join()
    handler.consumer.flush()
    assert not failures, failures


def elasticsearch(package, **options):
    client = importlib.import_module(package).Elasticsearch(f"http://{address}/elasticsearch", **options)
    helpers = importlib.import_module(f"{package}.helpers")
    assert client.ping() and client.info()["version"]["number"]

    def document(number):
        return {"@timestamp": datetime.now(timezone.utc), "message": f"record {number} sent", "padding": PADDING}

    assert client.index(index="logs", document=document(0))["result"] == "created"
    stored, errors = helpers.bulk(client, [{"_op_type": "delete", "_index": "logs", "_id": "1"}], raise_on_error=False)
    assert stored == 0 and errors[0]["delete"]["status"] == 400, errors
    actions = [{"_index": "logs", "_source": document(number)} for number in range(1, count * size)]
    helpers.bulk(client, actions, chunk_size=size, max_retries=20, initial_backoff=1, max_backoff=1)


def otlp():
    import grpc
    from opentelemetry.exporter.otlp.proto.grpc.log_exporter import OTLPLogExporter
    from opentelemetry.sdk.logs import LoggerProvider
    from opentelemetry.sdk.logs.export import BatchLogRecordProcessor
    from opentelemetry.sdk.resources import Resource

    results = []

    class Exporter(OTLPLogExporter):
        def export(self, batch):
            results.append(super().export(batch))
            return results[-1]

    headers = {"authorization": f"Bearer {key}"}
    exporter = Exporter(address, insecure=True, headers=headers, timeout=120, compression=grpc.Compression.Gzip)
    provider = LoggerProvider(resource=Resource({"service.name": "peer"}))
    provider.add_log_record_processor(BatchLogRecordProcessor(exporter))
    logger = provider.get_logger("shop")
    for batch in batches:
        for number in batch:
            logger.emit(body=f"record {number} sent", severity_text="WARN", attributes={"padding": PADDING})
        provider.force_flush()
    provider.shutdown()
    assert results and all(result.name == "SUCCESS" for result in results), results


{
    "seqlog": lambda: seqlog(use_clef=False),
    "seqlog-clef": lambda: seqlog(use_clef=True),
    "elasticsearch": lambda: elasticsearch("elasticsearch", api_key=key, http_compress=True),
    "elasticsearch8": lambda: elasticsearch("elasticsearch8", api_key=("any", key)),
    "otlp-grpc": otlp,
}[name]()
