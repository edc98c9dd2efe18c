// Sends events with PostHog's clients for Node.js and for browsers, and with Segment's for browsers. The page is of another origin than the node.
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import { launch } from '../../../web/test/browser.mjs';
import { until } from '../../../web/test/polling.mjs';

const [url, key, , operator, modules] = process.argv.slice(2);
const { PostHog } = createRequire(`${modules}/of-tests.cjs`)('posthog-node');
const client = new PostHog(key, { host: url });
client.capture({ distinctId: 'dora', event: 'from node' });
await client.shutdown();

const scripts = ['posthog-js/dist/array.no-external.js', '@segment/analytics-next/dist/umd/index.js'];
const html = `${scripts.map((it) => `<script>${readFileSync(`${modules}/${it}`)}</script>`).join('')}<button>Buy</button>`;
const site = createServer((_, response) => response.setHeader('content-type', 'text/html; charset=utf-8').end(html));
await new Promise((resolve) => site.listen(0, '127.0.0.1', resolve));
const browser = await launch();
const page = await browser.newPage();
await page.route((it) => it.hostname !== '127.0.0.1', (route) => route.abort());
await page.goto(`http://127.0.0.1:${site.address().port}/`);
const sent = () => page.waitForResponse((it) => it.request().method() === 'POST' && /\/e\//.test(it.url()));
await page.evaluate(
  async ([cdnURL, writeKey]) => {
    const [analytics] = await AnalyticsNext.AnalyticsBrowser.load({ writeKey, cdnURL });
    await analytics.page();
    await analytics.identify('finn');
    await analytics.track('ordered');
    analytics.user().id('emil');
    await analytics.alias('emil', 'finn');
  },
  [url, key],
);
const viewed = sent();
await page.evaluate(
  ([url, key]) => {
    // Without the last option it takes a headless browser for a bot.
    posthog.init(key, { api_host: url, ui_host: url, opt_out_useragent_filter: true });
  },
  [url, key],
);
await viewed;
await page.waitForFunction(() => posthog.autocapture.isEnabled);
await page.click('button');
const [first] = await Promise.all([sent(), page.evaluate(() => void posthog.capture('as guest'))]);
const [second] = await Promise.all([sent(), page.evaluate(() => posthog.identify('emil'))]);
// What is still queued leaves as a beacon.
await page.evaluate(() => void posthog.capture('on leaving'));
await page.goto('about:blank');
const query = { method: 'POST', headers: { authorization: `Bearer ${operator}`, 'content-type': 'application/json' } };
const body = JSON.stringify({ sql: "SELECT 1 FROM events WHERE event = 'on leaving'" });
await until(async () => (await (await fetch(`${url}/v2/operator/sql`, { ...query, body })).json()).rows.length);
await browser.close();
site.close();
console.log(JSON.stringify([first.status(), second.status()]));
