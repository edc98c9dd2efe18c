import type { components } from '../api/schema';

type Schemas = components['schemas'];
export type Conversation = Schemas['ConversationView'];
export type Message = Schemas['MessageView'];
export type Attachment = Schemas['ChatFile'];
export type ChatEvent = Schemas['chat_news'];
export type Member = Schemas['ChatMember'];
export type Role = Schemas['ChatRole'];
export type User = Schemas['ChatUser'];
export type Roster = 'members' | 'invited' | 'banned';
