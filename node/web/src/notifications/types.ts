import type { Channels, Routes, Schemas } from 'roost-sdk';

export type Item = Schemas['NotificationItem'];
export type News = Channels['notifications'];
export type Category = Schemas['CategoryPreference'];
export type Target = Schemas['TargetView'];
export type Preferences = Routes['GET /v2/me/notifications/preferences']['reply'];
