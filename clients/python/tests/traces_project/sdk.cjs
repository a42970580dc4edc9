// OpenTelemetry's SDK with its HTTP instrumentation, and without resource detectors.

const { OTLPTraceExporter } = require("@opentelemetry/exporter-trace-otlp-http");
const { HttpInstrumentation } = require("@opentelemetry/instrumentation-http");
const { resourceFromAttributes } = require("@opentelemetry/resources");
const { NodeTracerProvider, SimpleSpanProcessor } = require("@opentelemetry/sdk-trace-node");

new NodeTracerProvider({
  resource: resourceFromAttributes({ "service.name": "mailer" }),
  spanProcessors: [new SimpleSpanProcessor(new OTLPTraceExporter())],
}).register();
new HttpInstrumentation();
