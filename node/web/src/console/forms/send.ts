// Requests of forms, whose routes are data.
import type { CallOptions } from 'roost-sdk';
import { roost } from '../../api/client';
import { asOperator } from '../gateway/parts';
import { partsOf, type Route, type Values } from './shape';

/** Values that the path does not name are the body. */
export async function send<Reply>(route: Route, values: Values, options: CallOptions & { query?: object } = {}) {
  const [method, path] = route.split(' ') as ['get' | 'post' | 'put' | 'delete', string];
  const fields = Object.entries(values).filter(([name]) => !partsOf(route).includes(name));
  const body = fields.length ? Object.fromEntries(fields) : undefined;
  const response = await roost.fetch(method, `/v2${path}`, { ...asOperator(), ...options, path: values, body });
  return JSON.parse((await response.text()) || 'null') as Reply;
}
