import type { Schemas } from 'roost-sdk';

export type { ChatEvent, Conversation, Message, Role } from 'roost-sdk';
export type Attachment = Schemas['ChatFile'];
export type Member = Schemas['ChatMember'];
export type User = Schemas['ChatUser'];
export type Roster = 'members' | 'invited' | 'banned';
