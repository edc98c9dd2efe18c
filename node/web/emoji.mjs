// An esbuild plugin for the modules `emoji-LANGUAGE`: the part of the package emojibase-data that the picker needs.
import { createRequire } from 'node:module';

const require = createRequire(import.meta.url);

function groupsOf(language) {
  const shortcodes = require('emojibase-data/en/shortcodes/github.json');
  const all = require(`emojibase-data/${language}/data.json`);
  const row = ({ emoji, label, tags = [], hexcode, version, skins = [] }) => [
    emoji,
    label,
    tags.concat(shortcodes[hexcode] ?? []).join(' '),
    version,
    ...skins.filter((it) => typeof it.tone === 'number').map((it) => it.emoji),
  ];
  const members = (group) => all.filter((it) => it.group === group).sort((one, other) => one.order - other.order);
  return require(`emojibase-data/${language}/messages.json`)
    .groups.filter((it) => it.key !== 'component')
    .map(({ message, order }) => ({ name: message, emojis: members(order).map(row) }));
}

export const emojiData = {
  name: 'emoji-data',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^emoji-\w+$/ }, ({ path }) => ({ path, namespace: 'emoji' }));
    onLoad({ filter: /./, namespace: 'emoji' }, ({ path }) => ({
      contents: JSON.stringify({ groups: groupsOf(path.split('-')[1]) }),
      loader: 'json',
    }));
  },
};
