export const en = {
  rules: 'Rules',
  noRules: 'This site has not published any rules.',
  contact: 'Contact',
  registration: 'Registration',
  modes: {
    open: 'Everyone can create an account.',
    invitation: 'You need an invitation code to create an account.',
    approval: 'A moderator reviews each new account before it can be used.',
    closed: 'This site does not accept new accounts.',
  },
  acceptRules: 'I will follow these rules.',
};

export type Texts = typeof en;
