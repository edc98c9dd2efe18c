// Texts of the notifications and their settings.
const counted = (count: number, one: string, many: string) => `${count} ${count === 1 ? one : many}`;
const agree = (one: string, many: string) => (isMany: boolean) => (isMany ? many : one);

export const en = {
  markAllRead: 'Mark all as read',
  settings: 'Settings',
  unread: 'Unread',
  archive: (what: string) => `Archive: ${what}`,
  archived: 'Archived',
  undo: 'Undo',
  newOnes: (count: number) => counted(count, 'new notification', 'new notifications'),
  all: 'All',
  mentions: 'Mentions',
  noMentions: 'No mentions yet',
  empty: 'All quiet',
  emptyMore: 'New followers, comments and mentions appear here at once.',
  findPeople: 'Find people',

  // "ann and 11 others" + " follow you".
  names: ([first, second]: readonly string[], count: number) =>
    count > 2 ? `${first} and ${count - 1} others` : [first, second].filter(Boolean).join(' and '),
  /** What they did, by category. */
  did: {
    follow: agree(' follows you', ' follow you'),
    follow_request: agree(' asks to follow you', ' ask to follow you'),
    follow_accepted: agree(' lets you follow them', ' let you follow them'),
    post: agree(' has published a post', ' have published posts'),
    like: agree(' likes your post', ' like your post'),
    comment: () => ' commented on your post',
    mention: () => ' mentioned you',
    share: () => ' shared your post',
    chat_message: agree(' sent a message', ' sent messages'),
    chat_mention: () => ' mentioned you in a conversation',
    chat_invitation: () => ' invited you to a conversation',
    drive_share: () => ' shared a file or folder with you',
    poll_ended: () => '’s poll that you voted in has ended',
  } as Record<string, (isMany: boolean) => string>,
  didOther: ' has news for you',
  /** What has no actor. */
  titles: {
    announcement: 'Announcement',
    drive_pin: 'A shared file was replaced: confirm who gets it',
    poll_ended: 'Your poll has ended',
    report: 'A report is waiting for review',
    video_ready: 'Your video is ready',
    video_failed: 'Your video could not be processed completely',
  } as Record<string, string>,
  titleOther: 'News',

  // Settings.
  settingsTitle: 'Notification settings',
  saved: 'Saved',
  thisDevice: 'This device',
  push: {
    off: 'Hear of followers, comments and mentions while this site is closed.',
    on: 'This browser gets notifications, also while this site is closed.',
    blocked:
      'Your browser blocks notifications of this site. Open the site settings beside the address, allow notifications, and come back.',
    insecure: 'Browsers get notifications over HTTPS only. Open this site at its https:// address.',
    install:
      'On this device, add this site to the Home Screen first (Share, then Add to Home Screen), and open it there.',
    missing: 'This browser cannot get notifications. Try another one.',
  },
  turnOn: 'Turn on notifications',
  turnOff: 'Turn off here',
  notNow: 'Not now',
  obstacles: {
    refused: 'Your browser has not allowed it. Try again whenever you like.',
    unreachable: 'The push service of your browser does not answer. Check that push messages are on in its settings.',
  },
  what: 'What you hear of, and where',
  category: 'Category',
  channels: { in_app: 'App', push: 'Push', mail: 'Mail', sms: 'SMS' },
  cell: (category: string, channel: string) => `${category}: ${channel}`,
  mail: { off: 'Never', now: 'At once', digest: 'Daily' },
  categories: {
    follow: 'New followers',
    follow_request: 'Follow requests',
    follow_accepted: 'Accepted follow requests',
    post: 'Posts of people whose bell is on',
    like: 'Likes',
    comment: 'Comments',
    mention: 'Mentions',
    share: 'Shares',
    chat_message: 'Unread messages',
    chat_mention: 'Mentions in chat',
    chat_invitation: 'Invitations to chat',
    drive_pin: 'Shared files that were replaced',
    drive_share: 'Shared files and folders',
    announcement: 'Announcements',
    poll_ended: 'Polls that have ended',
    report: 'Reports to moderators',
    video_ready: 'Videos that are ready',
    video_failed: 'Videos that failed',
  } as Record<string, string>,
  when: 'When',
  quiet: 'Quiet hours',
  quietMore: 'Deliveries wait until they are over.',
  from: 'From',
  until: 'Until',
  digestAt: 'Daily mail at',
  zone: 'Time zone',
  useZone: (zone: string) => `Use ${zone}, as on this device`,
  language: 'Language of notifications',
  targets: 'Devices and addresses',
  noTargets: 'None yet. Turn on notifications above to add this device.',
  kinds: { web_push: 'Browser', apns: 'iPhone or iPad', fcm: 'Android', mail: 'Mail', sms: 'Phone' } as Record<
    string,
    string
  >,
  remove: 'Remove',
  removeOf: (what: string) => `Remove ${what}`,
  mailAddress: 'Mail address',
  add: 'Add',
  enterCode: 'Enter the code that we have sent there.',
  code: 'Code',
  confirm: 'Confirm',
};

/** The same for another language: what is missing or of another kind does not compile. */
export type Texts = typeof en;
