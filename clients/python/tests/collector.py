"""Receives spans over OTLP/HTTP."""

import base64
import json
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from google.protobuf.json_format import MessageToDict
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

Span = dict[str, Any]  # the JSON fields, together with the attributes of the span and of its resource
ERROR = 2


def attributes(owner: dict[str, Any]) -> dict[str, Any]:
    return {a["key"]: next(iter(a["value"].values()), None) for a in owner.get("attributes", [])}


def spans_in(export: dict[str, Any]) -> list[Span]:
    return [
        span | attributes(span) | attributes(source["resource"])
        for source in export["resourceSpans"]
        for scope in source["scopeSpans"]
        for span in scope["spans"]
    ]


def spans_in_protobuf(body: bytes) -> list[Span]:
    spans = spans_in(MessageToDict(ExportTraceServiceRequest.FromString(body), use_integers_for_enums=True))
    ids = "traceId", "spanId", "parentSpanId"
    return [span | {name: base64.b64decode(span.get(name, "")).hex() for name in ids} for span in spans]


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        length = self.headers["Content-Length"]
        body = self.rfile.read(int(length)) if length else b"".join(iter(self.read_chunk, b""))
        is_json = "json" in self.headers["Content-Type"]
        self.server.spans.extend(spans_in(json.loads(body)) if is_json else spans_in_protobuf(body))
        self.send_response_only(200)
        self.end_headers()

    def read_chunk(self) -> bytes:
        return self.rfile.read(int(self.rfile.readline(), 16) + 2)[:-2]


class Collector(ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.spans: list[Span] = []

    def named(self, name: str) -> list[Span]:
        return [span for span in self.spans if span["name"] == name]

    def tree(self, span: Span, indent: str = "") -> Iterator[str]:
        """Omits the children of a node's span, which depend on the leader."""
        attempt = f" attempt {span['spoolraft.attempt']}" if "spoolraft.attempt" in span else ""
        failed = " failed" if span.get("status", {}).get("code") == ERROR else ""
        yield f"{indent}{span['name']} [{span['service.name']}]{attempt}{failed}"
        if span["service.name"] != "spoolraft":
            for child in sorted(self.spans, key=lambda s: int(s["startTimeUnixNano"])):
                if (child["traceId"], child.get("parentSpanId")) == (span["traceId"], span["spanId"]):
                    yield from self.tree(child, indent + "  ")
