// Checks how lists and conversations merge what they read with what comes live.
import assert from 'node:assert/strict';
import test from 'node:test';
import { LiveList } from 'roost-sdk';
import { History } from '../dist/chat/history.js';
import * as chat from '../dist/chat/rules.js';

test('a page that arrives late undoes nothing that has happened since it was read', async () => {
  let arrive;
  const read = () => new Promise((resolve) => (arrive = () => resolve({ items: [{ id: 'b' }, { id: 'a' }] })));
  const list = new LiveList({ read, keyOf: (it) => it.id });
  const first = list.more();
  arrive();
  await first;

  const refreshed = list.refresh(false);
  list.add({ id: 'c' }, true);
  list.add({ id: 'd' }, false);
  list.replace({ id: 'a', text: 'edited' });
  list.remove('b');
  arrive();
  await refreshed;

  assert.deepEqual(list.items.value, [{ id: 'c' }, { id: 'a', text: 'edited' }]);
  assert.deepEqual(list.fresh.value, [{ id: 'd' }]);
});

const message = (seq, version, more) => ({
  seq,
  version,
  state: 'visible',
  author: { user: 'ben' },
  created_at: new Date(seq).toISOString(),
  ...more,
});
const counts = (version, last, read, mentions = 0) => ({ version, last, read, unread: last - read, mentions });
const conversation = (more) => ({
  role: 'member',
  counts: counts(5, 5, 3),
  latest: message(5, 5),
  active_at: new Date(5).toISOString(),
  ...more,
});
const orders = (all) =>
  all.length ? all.flatMap((it, at) => orders(all.toSpliced(at, 1)).map((rest) => [it, ...rest])) : [[]];

test('copies of a message merge to the latest one in any order, with the own reactions', () => {
  const copies = [message(1, 0), message(1, 2, { own_reactions: ['👍'] }), message(1, 3, { body: 'edited' })];
  for (const order of orders(copies)) {
    assert.deepEqual(order.reduce(chat.mergeMessage, null), { ...copies[2], own_reactions: ['👍'] });
  }
});

test('only reactions of the reader are own ones, and each is so once', () => {
  const cases = [
    ['ann', '🎉', true, '👍🎉'],
    ['ann', '👍', true, '👍'],
    ['ann', '👍', false, ''],
    ['ben', '👍', false, '👍'],
  ];
  for (const [user, emoji, is_given, expected] of cases) {
    const after = chat.withOwnReaction({ own_reactions: ['👍'] }, { reacted: { user, emoji, is_given } }, 'ann');
    assert.equal(after.own_reactions.join(''), expected);
  }
});

test('events and answers lead to the same conversation in any order', () => {
  const steps = [
    (it) => chat.mergeConversation(it, conversation()),
    (it) => chat.advance(it, message(6, 6), counts(6, 6, 3)),
    (it) => chat.advance(it, message(6, 7), counts(7, 6, 3)),
    (it) => chat.advance(it, message(2, 8), counts(8, 6, 3)),
    (it) => chat.advance(it, null, counts(9, 6, 5)),
  ];
  const expected = conversation({ counts: counts(9, 6, 5), latest: message(6, 7), active_at: message(6).created_at });
  for (const order of orders(steps))
    assert.deepEqual(
      order.reduce((it, step) => step(it), conversation()),
      expected,
    );
  assert.deepEqual(chat.mergeConversation(expected, { role: 'banned' }), { role: 'banned' });
});

test('the badge counts unread messages, invitations, and mentions in muted conversations', () => {
  const cases = [
    [{}, 2],
    [{ latest: message(8, 8) }, 5],
    [{ latest: message(8, 8, { author: { user: 'ann' } }) }, 0],
    [{ latest: message(6, 6, { author: { user: 'ann' }, thread: 1 }) }, 2],
    [{ latest: message(4, 4) }, 2],
    [{ is_muted: true }, 0],
    [{ is_muted: true, counts: counts(5, 5, 3, 1) }, 1],
    [{ role: 'invited', counts: null }, 1],
  ];
  for (const [more, expected] of cases)
    assert.equal(chat.badgeOf(conversation(more), 'ann'), expected, JSON.stringify(more));
});

test('a conversation is read again when an event does not tell all', () => {
  const deleted = (seq) => ({ change: { changed: seq }, message: message(seq, 9, { state: 'deleted' }) });
  const cases = [
    [{ change: 'settings' }, true],
    [{ change: { role: { user: 'ben' } } }, true],
    [{ change: { sent: 6 }, message: message(6, 6) }, false],
    [deleted(4), true],
    [deleted(3), false],
    [{ ...deleted(4), counts: counts(9, 5, 3) }, false],
  ];
  for (const [event, expected] of cases)
    assert.equal(chat.isOutdatedBy(conversation(), event), expected, JSON.stringify(event));
});

test('a message request adds nothing to the badge', () => {
  const badges = [false, true].map((is_request) => chat.badgeOf({ ...conversation(), is_request }, 'ann') > 0);
  assert.deepEqual(badges, [true, false]);
});

test('an open history follows a suspension and its end, and keeps its earlier pages', async () => {
  let [state, listener] = ['visible', null];
  const call = async (_method, _path, { query: { cursor = 10 } }) => ({
    items: [message(cursor - 1, 1, { state, reply_to: 1 })],
    next: cursor - 1,
  });
  const conversations = { known: { value: new Map() }, listen: (it) => (listener = it) };
  const history = new History({ call }, conversations, 'group', null, null);
  for (const step of [() => history.open(), history.readEarlier, () => history.readQuoted(1)]) {
    step();
    await new Promise(setImmediate);
  }
  for (state of ['deleted', 'visible']) {
    listener.onEvent({ change: 'settings' });
    await new Promise(setImmediate);
    const shown = [history.known.value.get(1), ...history.messages.value];
    assert.deepEqual(
      shown.map((it) => [it.seq, it.state]),
      [1, 5, 6, 7, 8, 9].map((seq) => [seq, state]),
    );
  }
});

test('a history opens back to its first unread message, unless that is out of reach', async () => {
  for (const [last, first] of [
    [300, 1],
    [1_010, 1],
    [5_000, 4_801],
  ]) {
    const call = async (_method, _path, { query: { cursor = last + 1, limit } }) => {
      const items = Array.from({ length: Math.min(limit, cursor - 1) }, (_, at) => message(cursor - 1 - at, 1));
      return { items, next: items.at(-1).seq > 1 ? items.at(-1).seq : null };
    };
    const known = { value: new Map([['group', conversation({ counts: counts(1, last, 0) })]]) };
    const history = new History({ call }, { known, listen: () => {} }, 'group', null, null);
    history.open();
    await new Promise(setImmediate);
    assert.equal(history.messages.value[0].seq, first);
  }
});
