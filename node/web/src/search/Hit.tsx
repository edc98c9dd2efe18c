// One result of a search, by its kind.
import type { ComponentChildren } from 'preact';
import { conversations } from '../chat/conversations';
import { kindOf, pageAddress } from '../drive/rules';
import { Face } from '../parts/Face';
import { Icon } from '../parts/Icon';
import { Name } from '../parts/Name';
import { PersonRow } from '../parts/Person';
import { addressOf as fileAddress } from '../pictures/address';
import { breaksAnywhere, Matches } from '../posts/Body';
import { labelOf } from '../posts/markup';
import { PostCard } from '../posts/PostCard';
import { ago, texts as common, size } from '../texts';
import { contained } from '../userText';
import { behind, patternOf, type Result, type Snippet } from './rules';
import { texts } from './texts';

export const keyOf = ({ kind, post, person, tag, file, drive, page, message, conversation }: Result) =>
  `${kind} ${post?.post ?? person?.user ?? tag ?? file?.file ?? drive?.entry ?? page?.url ?? `${conversation} ${message?.seq}`}`;

export const Hit = ({ result }: { result: Result }) => {
  const { snippet, post, person, tag, file, drive, share, page, message, conversation } = result;
  if (post) {
    return (
      <Matches.Provider value={patternOf(snippet)}>
        <PostCard post={post} />
      </Matches.Provider>
    );
  }
  if (person) {
    const names = [person.display_name, person.handle].filter(Boolean).join('\n');
    return (
      <>
        <PersonRow person={person} />
        {person.about && <Marked snippet={behind(`${names}\n`, snippet)} />}
      </>
    );
  }
  if (tag) {
    return (
      <Row href={`/tags/${encodeURIComponent(tag)}`} emblem={<Icon name="channel" />}>
        <Marked snippet={[{ text: '#', is_match: false }, ...snippet]} />
      </Row>
    );
  }
  if (file) {
    const isPicture = file.state === 'ready' && !file.is_video;
    const link = isPicture
      ? { href: fileAddress(file.owner, file.file, 'original'), target: '_blank' }
      : { href: '/settings/files' };
    return (
      <Row {...link} emblem={<Icon name={file.is_video ? 'video' : 'picture'} />}>
        <Marked snippet={snippet} />
        <small class="hint">
          {size(file.bytes)} · {ago(file.created_at)}
        </small>
      </Row>
    );
  }
  if (drive) {
    return (
      <Row href={pageAddress({ path: drive.path, ...(share && { share }) })} emblem={<Icon name={kindOf(drive)} />}>
        <Marked snippet={snippet} />
        <small class="hint">
          {drive.file && `${size(drive.file.size)} · `}
          {share && `${texts.value.sharedWithYou} · `}
          <bdi>{drive.path === '/' ? drive.name : drive.path}</bdi>
        </small>
      </Row>
    );
  }
  if (page) {
    return (
      <Row href={page.url} target="_blank" rel="noopener nofollow" emblem={<Icon name="link" />}>
        <Heading at={page.fetched_at} note={null}>
          <bdi>{page.title || labelOf(page.url)}</bdi>
        </Heading>
        <small class="hint" dir="ltr">
          {labelOf(page.url)}
        </small>
        <Marked snippet={behind(`${page.title}\n`, snippet)} />
      </Row>
    );
  }
  if (!message || !conversation) return null;
  const { author, seq, created_at } = message;
  const known = conversations().known.value.get(conversation);
  const peer = known?.peer?.user === author?.user ? null : known?.peer;
  return (
    <Row href={`/chat/${conversation}/messages/${seq}`} emblem={author ? <Face {...author} /> : <Icon name="chat" />}>
      <Heading at={created_at} note={known?.name ?? peer?.display_name ?? peer?.handle ?? common.value.chat}>
        {author && <Name {...author} />}
      </Heading>
      <Marked snippet={snippet} />
    </Row>
  );
};

type RowProps = { href: string; target?: string; rel?: string; emblem: ComponentChildren; children: ComponentChildren };

/** All of a result is a link, so its text has none. */
const Row = ({ emblem, children, ...link }: RowProps) => (
  <a class="hit" {...link}>
    {emblem}
    <div>{children}</div>
  </a>
);

type HeadingProps = { at: string; note: string | null | undefined; children: ComponentChildren };

const Heading = ({ at, note, children }: HeadingProps) => (
  <div class="hit-heading">
    <b>{children}</b>
    {note && <small dir="auto">{note}</small>}
    <time dateTime={at}>{ago(at)}</time>
  </div>
);

const Marked = ({ snippet }: { snippet: Snippet }) => (
  <p class="snippet" dir="auto" style={snippet.some((it) => breaksAnywhere(it.text)) ? { wordBreak: 'normal' } : {}}>
    {snippet.map(({ text, is_match }, at) => (is_match ? <mark key={at}>{contained(text)}</mark> : text))}
  </p>
);
