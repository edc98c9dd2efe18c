// What posts have besides a text, as the server describes it.
import type { Channels, Routes, Schemas } from 'roost-sdk';

/** Who may read a post, besides its author. */
export type Visibility = Schemas['Visibility'];
export type Attachment = Schemas['Attachment'];
export type NewAttachment = Schemas['NewAttachment'];
export type Poll = Routes['GET /v2/polls/{poll}']['reply'];
export type PollNews = Channels['poll'];
export type NewPoll = Routes['POST /v2/polls']['body'];
