// `front` calls `back` through roost's proxy. Prints the trace id. Usage: shop.mjs NODE_MODULES URL OPERATOR INGEST_KEY
import assert from 'node:assert';
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { createRequire } from 'node:module';
import { until } from '../../../../web/test/polling.mjs';

const [modules, url, operator, token] = process.argv.slice(2);
const otel = (name) => createRequire(`${modules}/`)(`@opentelemetry/${name}`);
const { ROOT_CONTEXT, SpanStatusCode, defaultTextMapGetter, defaultTextMapSetter, trace } = otel('api');
const { BatchSpanProcessor, TracerProvider } = otel('sdk-trace');
const { BatchLogRecordProcessor, LoggerProvider } = otel('sdk-logs');
const propagator = new (otel('core').W3CTraceContextPropagator)();

const options = (path) => ({ url: url + path, headers: { authorization: `Bearer ${token}` } });
const resource = (name) => otel('resources').resourceFromAttributes({ 'service.name': name });
const [front, back] = ['front', 'back'].map((name) => {
  const exporter = new (otel('exporter-trace-otlp-http').OTLPTraceExporter)(options('/v1/traces'));
  return new TracerProvider({ resource: resource(name), spanProcessors: [new BatchSpanProcessor({ exporter })] });
});
const exporter = new (otel('exporter-logs-otlp-http').OTLPLogExporter)(options('/v1/logs'));
const logs = new LoggerProvider({ resource: resource('back'), processors: [new BatchLogRecordProcessor({ exporter })] });

const server = createServer(({ url: path, headers }, response) => {
  if (path === '/tea') {
    const parent = propagator.extract(ROOT_CONTEXT, headers, defaultTextMapGetter);
    const span = back.getTracer('shop').startSpan('brew', {}, parent);
    logs.getLogger('shop').emit({ body: 'out of 차', severityNumber: 13, context: trace.setSpan(parent, span) });
    span.recordException(new Error('empty'));
    span.setStatus({ code: SpanStatusCode.ERROR }).end();
  }
  response.writeHead(204).end();
}).listen(0, '127.0.0.1');
await once(server, 'listening');

async function send(method, path, headers, body) {
  const [response] = await once(request(url + path, { method, headers }).end(body), 'response');
  return response.resume().statusCode;
}

const upstream = { routes: [{ host: 'back.example' }], servers: [{ url: `http://127.0.0.1:${server.address().port}` }] };
const asOperator = { authorization: `Bearer ${operator}`, 'content-type': 'application/json' };
assert.equal(await send('PUT', '/v2/operator/upstreams/back', asOperator, JSON.stringify(upstream)), 200);
const headers = { host: 'back.example' };
await until(async () => (await send('GET', '/ready', headers)) === 204);

const order = front.getTracer('shop').startSpan('order', { attributes: { sizes: [1, 2], share: 0.5, 'db.password': 'hunter2' } });
propagator.inject(trace.setSpan(ROOT_CONTEXT, order), headers, defaultTextMapSetter);
assert.equal(await send('GET', '/tea', headers), 204);
order.end();
await Promise.all([front, back, logs].map((it) => it.shutdown()));
console.log(order.spanContext().traceId);
process.exit();
