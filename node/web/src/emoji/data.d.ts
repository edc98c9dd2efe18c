// emoji.mjs makes these modules.
declare module 'emoji-*' {
  export const groups: import('./search').Group[];
}
