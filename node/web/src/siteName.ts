// The name that the operator has given the site. It is remembered, so that the next visit begins with it.
import { signal } from '@preact/signals';
import { call } from './api/client';

export const siteName = signal(localStorage.getItem('site-name') ?? 'roost');

export async function readSiteName() {
  // Nodes of earlier releases do not know the route. Without an answer the remembered name stays.
  const site = await call('get', '/v2/site').catch(() => null);
  if (!site) return;
  siteName.value = site.name;
  localStorage.setItem('site-name', site.name);
}
