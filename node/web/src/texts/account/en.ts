// Texts of the pages that change or delete an account.
export const en = {
  passwordIntro: 'You stay logged in on this device.',
  currentPassword: 'Current password',
  newPassword: 'New password',
  endSessions: 'Log out on all other devices',
  endAccessKeys: 'Delete the access keys of my programs',
  passwordChanged: 'Your password is changed.',

  handleIntro: (handle: string) =>
    `You are @${handle}. After a change, your profile has a new address, but links to your posts keep working. The old handle stays reserved for you for 30 days. You can change your handle 3 times in 30 days.`,
  newHandle: 'New handle',
  handleChanged: (handle: string) => `You are now @${handle}. Use it to log in.`,

  deletionIntro:
    'Your profile, posts, comments, messages, files, drive and follows are deleted, and cannot be brought back. Download your data first if you want to keep it. That download lists your files without their content.',
  deletionSure: (handle: string) => `I want to delete @${handle} for good`,

  reset: 'Reset password',
  resetIntro: 'Enter the reset code that you were given. It is valid once, for an hour.',
  resetCode: 'Reset code',
  passwordReset: 'Your password is changed. Log in with it now.',
};

/** The same for another language: what is missing or of another kind does not compile. */
export type Texts = typeof en;
