// Signs and encrypts tokens with jose, and crosses the start of summer time with Luxon.

import * as jose from 'jose';
import { DateTime } from 'luxon';

async function signed(alg) {
  const { privateKey, publicKey } = await jose.generateKeyPair(alg, { extractable: true });
  const imported = await jose.importPKCS8(await jose.exportPKCS8(privateKey), alg);
  const token = await new jose.SignJWT({ sub: alg }).setProtectedHeader({ alg }).sign(imported);
  const keys = jose.createLocalJWKSet({ keys: [await jose.exportJWK(publicKey)] });
  return (await jose.jwtVerify(token, keys)).payload.sub;
}

async function encrypted(alg, enc) {
  const { privateKey, publicKey } = await jose.generateKeyPair(alg);
  const token = await new jose.EncryptJWT({ sub: enc }).setProtectedHeader({ alg, enc }).encrypt(publicKey);
  return (await jose.jwtDecrypt(token, privateKey)).payload.sub;
}

export default {
  async fetch() {
    const base = DateTime.fromISO('2026-03-07T12:00', { zone: 'America/New_York', locale: 'de' });
    const next = base.plus({ days: 1 });
    const results = await Promise.all([
      ...['RS256', 'ES512', 'EdDSA'].map(signed),
      encrypted('RSA-OAEP-256', 'A256GCM'),
      encrypted('ECDH-ES+A128KW', 'A128CBC-HS256'),
    ]);
    return new Response([...results, next.toISO(), next.toFormat('DDDD'), next.toRelativeCalendar({ base })].join('|'));
  },
};
