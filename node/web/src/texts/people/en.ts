// Texts of profiles, lists of people, and what users set about others.
const counted = (count: number, one: string, many: string) =>
  `${count.toLocaleString('en')} ${count === 1 ? one : many}`;

export const en = {
  // A profile.
  message: 'Message',
  followsYou: 'Follows you',
  followers: 'Followers',
  followed: 'Following',
  followedCount: 'following',
  nobodyFollows: (handle: string) => `Nobody follows ${handle} yet`,
  followsNobody: (handle: string) => `${handle} follows nobody yet`,
  reactors: { like: 'Likes', share: 'Shares' },
  noReactors: 'Nobody yet',

  // What one can do about a person.
  moreOf: (name: string) => `More about ${name}`,
  mute: 'Mute',
  unmute: 'Unmute',
  unmuteOf: (handle: string) => `Unmute ${handle}`,
  isMuted: (handle: string) => `You have muted ${handle}: you see their posts only here.`,
  block: 'Block',
  blockOf: (handle: string) => `Block ${handle}?`,
  unblock: 'Unblock',
  unblockOf: (handle: string) => `Unblock ${handle}`,
  isBlocked: (handle: string) => `You have blocked ${handle}. Neither of you sees what the other posts.`,
  forFollowersOnly: (handle: string) => `Only accepted followers read the posts of ${handle}`,
  isBlocking: (handle: string) => `${handle} has blocked you. Neither of you sees what the other posts.`,
  removeFollower: 'Remove follower',
  removeOf: (handle: string) => `Remove ${handle}?`,
  removeSure: 'Your posts do not come to them any more. They are not told, and may follow you again.',
  blockedMore: 'Neither of you follows, reads or reaches the other.',
  nobodyBlocked: 'You have blocked nobody',
  mutedMore: 'What they post and do is not shown to you. They are not told.',
  nobodyMuted: 'You have muted nobody',

  // Follow requests.
  accept: 'Accept',
  acceptOf: (handle: string) => `Accept ${handle}`,
  reject: 'Reject',
  rejectOf: (handle: string) => `Reject ${handle}`,
  hasRequested: (handle: string) => `${handle} asks to follow you.`,
  noRequests: 'No requests',
  noRequestsMore: 'While your account is locked, people ask here before they follow you.',

  // The profile of one's own.
  editProfile: 'Edit profile',
  seeProfile: 'See profile',
  avatar: 'Picture',
  banner: 'Banner',
  bannerHint: 'It is shown at the top of your profile, three times as wide as high.',
  profileTabs: { posts: 'Posts', comments: 'Replies', media: 'Media' },
  emptyTabs: { comments: 'No replies yet', media: 'No pictures or videos yet' },
  choosePicture: 'Choose a picture',
  removeAvatar: 'Remove',
  avatarHint: 'Its middle is shown, in a circle. Without one you are a bird.',
  displayName: 'Name',
  displayNameHint: (handle: string) => `Shown before @${handle}. In any script, up to 50 characters.`,
  about: 'About you',
  links: 'Links',
  linkLabel: (number: number) => `Name of link ${number}`,
  linkUrl: (number: number) => `Address of link ${number}`,
  addLink: 'Add a link',
  removeLink: (number: number) => `Remove link ${number}`,
  presenceAudience: 'Who sees when you are online',
  presenceAudiences: { everyone: 'Everyone', followed: 'People I follow', only_me: 'Only me' },
  discoverable: 'Suggest me to others',
  discoverableMore: 'Your account and public posts may be recommended. Search and trends show them either way.',
  lockAccountMore:
    'Only followers whom you accept, and people whom you mention, read your posts, also the earlier ones. Who follows you already stays. Unlocking accepts all requests, and shows your earlier public posts again.',
  saved: 'Saved',

  // One's own data.
  myData: 'My data',
  myDataMore:
    'Your profile, posts, reactions, the people you follow, and your settings: one file, in a format for programs (JSON).',
  download: 'Download my data',
  collecting: (count: number) => `Collecting… ${counted(count, 'entry', 'entries')}`,
  downloaded: (count: number) => `Done: ${counted(count, 'entry', 'entries')}`,

  // Uploaded files.
  files: 'Files',
  filesMore: 'What you have uploaded for posts and your profile.',
  usage: (used: string, quota: string) => `${used} of ${quota} used`,
  noFiles: 'No files yet',
  noFilesMore: 'Pictures that you add to posts appear here.',
  fileStates: {
    waiting: 'Processing…',
    ready: '',
    infected: 'Deleted: it had a virus',
    too_large_to_scan: 'Deleted: too large to be scanned for viruses',
    unreadable: 'Not shown: it could not be read',
  },
  deleteFile: 'Delete file',
  deleteFileOf: (name: string) => `Delete ${name}`,
  deleteFileSure: (name: string) => `“${name}” cannot be brought back. Posts that show it keep an empty place.`,

  // Lists of people.
  listsMore: 'A list has a feed of its own. You need not follow who is in it, and only you see it.',
  listName: 'Name of the list',
  createList: 'Create list',
  noLists: 'No lists yet',
  memberCount: (count: number) => counted(count, 'member', 'members'),
  members: 'Members',
  noMembers: 'Nobody is in this list yet',
  noMembersMore: 'Open the menu (…) on the page of a person to add them.',
  removeMember: 'Remove',
  removeMemberOf: (handle: string) => `Remove ${handle}`,
  noListPosts: 'No posts yet',
  noListPostsMore: 'What the members of this list post appears here.',
  addPeople: 'See members',
  renameList: 'Rename list',
  deleteList: 'Delete list',
  deleteListSure: (name: string) => `“${name}” and its feed disappear. You still follow whom you follow.`,
  addToList: 'Add to a list',
  addOf: (handle: string) => `Lists with ${handle}`,
  done: 'Done',
};

/** The same for another language: what is missing or of another kind does not compile. */
export type Texts = typeof en;
