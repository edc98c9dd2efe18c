// Name, rules, contact and registration mode of the site.
import { call } from '../api/client';
import { useLoaded } from '../parts/useLoaded';

export const useSite = () => useLoaded('site', () => call('get', '/v2/site'));
