// Resumes a paused cluster, creates a key, logs in with it, searches the audit log, and revokes the key. Says what it finds:
// one object of JSON.
//
// node keys.mjs MODULES BROWSER URL TOKEN

import { launch, openConsolePage } from './browser.mjs';

const [, , url, token] = process.argv.slice(2);

const browser = await launch();
const [errors, tooWide] = [[], []];
const press = (page, name) => page.getByRole('button', { name }).last().click();
const measure = async (page) =>
  tooWide.push(await page.evaluate(() => document.documentElement.scrollWidth - innerWidth));

async function logIn(key) {
  const page = await browser.newPage({ locale: 'en-US', viewport: { width: 390, height: 844 } });
  page.on('pageerror', (error) => errors.push(error.message));
  await page.goto(`${url}/console`);
  await page.fill('#token', key);
  await page.press('#token', 'Enter');
  return page;
}

const operator = await logIn(token);
const backup = await operator.textContent('.health.degraded a[href="/console/backups"]');
await press(operator, 'Resume');
await measure(operator);
await operator.click('dialog .primary');
await operator.waitForSelector('#paused', { state: 'detached' });

await openConsolePage(operator, 'keys');
await press(operator, 'New key');
await operator.fill('dialog [name=name]', 'auditor');
await operator.click('dialog summary');
await operator.check('dialog [value=audit]');
await operator.fill('dialog [name=days]', '30');
await press(operator, 'Create');
const secret = await operator.textContent('dialog pre');
await press(operator, 'Close');
await operator.waitForSelector('th:has-text("workers")');
const scopes = await operator.textContent('tr:has-text("auditor") [data-title=Scopes]');
await measure(operator);

// Its scope does not cover the status of the cluster.
const auditor = await logIn(secret);
await auditor.waitForSelector('.desk-nothing:has-text("metrics")');
const name = await auditor.textContent('#identity');
await openConsolePage(auditor, 'jobs');
await auditor.waitForSelector('.wrong:has-text("scope")');
await openConsolePage(auditor, 'audit');
await auditor.waitForSelector('tbody tr:nth-child(2)');
await auditor.fill('[name=text]', 'auditor');
await auditor.press('[name=text]', 'Enter');
const operation = await auditor.textContent('tbody tr:only-child th');
await measure(auditor);

await press(operator, 'Revoke auditor');
await operator.click('dialog .danger');
const refusal = await auditor.textContent('#problem:not(:empty)');
const showsSecret = (await operator.content()).includes(secret);

console.log(JSON.stringify({ errors, tooWide, backup, scopes, name, operation, refusal, showsSecret }));
await browser.close();
