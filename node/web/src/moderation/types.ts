import type { Schemas } from 'roost-sdk';

export type Subject = Schemas['ReportSubject'];
export type Reason = Schemas['ReportReason'];
export type Action = Schemas['ModerationAction'];
export type Case = Schemas['CaseView'];
export type Content = Schemas['SubjectContent'];
export type Account = Schemas['AccountSummary'];
export type Entry = Schemas['ModerationEntry'];
export type Post = Schemas['ReviewedPost'];
export type BarredTag = Schemas['BarredHashtag'];
export type Invitation = Schemas['SiteInvitation'];

export const kindOf = (subject: Subject) =>
  Object.keys(subject)[0] as 'post' | 'message' | 'file' | 'account' | 'conversation';
