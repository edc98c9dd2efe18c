// Videos as the server describes them.
import type { Channels, Routes, Schemas } from 'roost-sdk';

/** A video, where its parts are, and where the user has stopped. */
export type Video = Routes['GET /v2/videos/{video}']['reply'];
export type VideoNews = Channels['video'];
export type Previews = Schemas['Previews'];
