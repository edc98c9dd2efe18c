// Whether the account has a password. One that a provider's log-in has made has none.
import { call } from '../api/client';
import { useLoaded } from '../parts/useLoaded';

export const usePasswordStatus = () => useLoaded('password status', () => call('get', '/v2/me/password'));

export const useLacksPassword = () => usePasswordStatus().value.value?.has_password === false;
