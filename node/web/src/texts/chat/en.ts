// Texts of chat and presence.
const counted = (count: number, one: string, many: string) =>
  `${count.toLocaleString('en')} ${count === 1 ? one : many}`;

export const en = {
  // The list.
  conversations: 'Conversations',
  newConversation: 'New conversation',
  none: 'No conversations yet',
  noneMore: 'Write to somebody, or bring some people together.',
  choose: 'Choose a conversation',
  invitation: 'You are invited',
  mentions: (count: number) => counted(count, 'mention', 'mentions'),
  muted: 'Muted',
  you: 'You',
  deletedAccount: 'Deleted account',
  statuses: { online: 'Online', away: 'Away', offline: 'Offline' },
  lastSeen: (when: string) => `Last seen ${when}`,

  // Starting and joining.
  kind: 'Kind',
  kinds: { direct: 'Direct', group: 'Group', channel: 'Channel' },
  kindsMore: {
    direct: 'You and one other person.',
    group: 'Only people who are invited can join.',
    channel: 'Everyone who has its link can join.',
  },
  name: 'Name',
  create: 'Create',
  writeTo: 'Message',
  invite: 'Invite',
  invitePeople: 'Invite people',
  join: 'Join',
  decline: 'Decline',
  banned: 'You are banned from this conversation',
  unknown: 'You are not in this conversation',
  unknownMore: 'The address is wrong, or a member has to invite you.',
  back: 'Back',

  // Messages.
  messages: 'Messages',
  noMessages: 'No messages yet',
  earlier: 'Earlier messages',
  newMessages: 'New messages',
  toLatest: 'Go to the latest',
  states: { deleted: 'This message was deleted.', hidden: 'Hidden because of a block or a mute.' },
  files: (count: number) => counted(count, 'attachment', 'attachments'),
  write: 'Write a message',
  send: 'Send',
  notSent: 'Not sent',
  mention: 'Mention',
  typing: ([first, ...others]: readonly string[]) =>
    others.length ? `${others.length + 1} people are typing…` : `${first} is typing…`,
  read: 'Read',
  readBy: (count: number) => `Read by ${count}`,
  actions: 'Message actions',
  react: 'React',
  reply: 'Reply',
  cancelReply: 'Cancel the reply',
  thread: 'Thread',
  replyInThread: 'Reply in thread',
  inThread: 'In a thread',
  replies: (count: number) => counted(count, 'reply', 'replies'),
  editMessage: 'Edit message',
  deleteMessage: 'Delete message',
  deleteMessageSure: 'It disappears for everyone, and cannot be brought back.',

  // Details.
  details: 'Details',
  memberCount: (count: number) => counted(count, 'member', 'members'),
  rename: 'Rename',
  mute: 'Mute',
  muteMore: 'Only mentions notify you.',
  readOnly: 'Only admins write',
  readOnlyMore: 'Members read and react.',
  copyLink: 'Copy the link to join',
  leave: 'Leave',
  leaveSure: {
    direct: 'It leaves your list, and comes back with the next message.',
    group: 'You need a new invitation to come back.',
    channel: 'You can join again with its link.',
  },
  rosters: { members: 'Members', invited: 'Invited', banned: 'Banned' },
  roles: { admin: 'Admin', owner: 'Owner' },
  manage: (handle: string) => `Manage ${handle}`,
  memberActions: {
    admin: 'Make admin',
    member: 'Dismiss as admin',
    owner: 'Make owner',
    remove: 'Remove',
    ban: 'Ban',
    unban: 'Lift the ban',
  },
  ownerSure: (handle: string) => `${handle} becomes the owner, and you an admin. You cannot take it back.`,
};

/** The same for another language: what is missing or of another kind does not compile. */
export type Texts = typeof en;
