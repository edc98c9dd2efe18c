// Plays a video with the players of others, unchanged, in pages of another site. Says how it went: one object of JSON a line.
//
// node watch.mjs URL, where everything of the video is below URL

import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { launch, moduleAt } from '../../../web/test/browser.mjs';

const [url] = process.argv.slice(2);
const say = (what) => process.stdout.write(`${JSON.stringify(what)}\n`);

// From where to where each player jumps, in seconds. What is there is not loaded yet.
const [FROM, TO] = [5, 9.5];

const players = {
  'hls.js': {
    script: 'hls.js/dist/hls.min.js',
    play: async (url, told) => {
      const player = new Hls({ maxBufferLength: 2, maxMaxBufferLength: 2 });
      const video = document.querySelector('video');
      player.on(Hls.Events.ERROR, (_, { details }) => {
        // It counts from the first time of decoding, which is two frames before the first picture is shown.
        const isStart = details === 'bufferSeekOverHole' && video.currentTime < 0.2;
        // A slow machine lets the buffer run empty.
        const isStall = details === 'bufferStalledError';
        if (!isStart && !isStall) told.errors.push(details);
      });
      video.addEventListener('loadeddata', () => {
        video.textTracks[0].mode = 'showing';
      });
      player.loadSource(`${url}master.m3u8`);
      player.attachMedia(video);
    },
  },
  'shaka-player': {
    script: 'shaka-player/dist/shaka-player.compiled.js',
    play: async (url, told) => {
      const player = new shaka.Player();
      player.configure({ streaming: { bufferingGoal: 2, rebufferingGoal: 0.5 } });
      for (const kind of ['error', 'stalldetected', 'gapjumped']) {
        player.addEventListener(kind, ({ detail }) => told.errors.push(`${kind} ${detail?.code ?? ''}`));
      }
      await player.attach(document.querySelector('video'));
      await player.load(`${url}manifest.mpd`);
      player.selectTextTrack(player.getTextTracks()[0]);
      const track = await player.addThumbnailsTrack(`${url}previews.vtt`);
      const { uris, width } = await player.getThumbnails(track.id, 11);
      const picture = new Image();
      picture.src = uris[0].split('#')[0];
      await picture.decode();
      told.preview = picture.naturalWidth >= width;
    },
  },
};

// Runs in the page: plays to the end, with a jump, and yields what was seen and heard.
const watch = async ({ url, play, from, to }) => {
  const video = document.querySelector('video');
  const told = { errors: [], waits: [], captions: {} };
  let hasBegun = false;
  video.addEventListener('playing', () => {
    hasBegun = true;
  });
  video.addEventListener('waiting', () => {
    // Only a wait before a hole is a defect of the video: at the end of what is loaded, the machine is slow.
    const starts = Array.from(video.buffered, (_, at) => video.buffered.start(at));
    const isBeforeHole = starts.some((it) => it > video.currentTime && it < video.currentTime + 1);
    if (hasBegun && !video.seeking && isBeforeHole) told.waits.push(video.currentTime);
  });
  video.addEventListener('timeupdate', () => {
    for (const track of video.textTracks) {
      for (const cue of track.activeCues ?? []) told.captions[cue.text] = cue.startTime;
    }
  });
  const ended = new Promise((end, fail) => {
    video.addEventListener('ended', end);
    video.addEventListener('error', () => fail(new Error(video.error.message)));
  });
  await new Function(`return ${play}`)()(url, told);
  await video.play();
  while (video.currentTime < from) await new Promise((next) => setTimeout(next, 20));
  video.currentTime = to;
  await ended;
  const { totalVideoFrames: frames } = video.getVideoPlaybackQuality();
  return { ...told, seconds: video.currentTime, length: video.duration, frames };
};

const served = createServer((request, response) => {
  const player = players[decodeURIComponent(request.url.slice(1).split('/')[0])];
  if (!player) return response.writeHead(404).end();
  const isScript = request.url.endsWith('/player.js');
  response.setHeader('content-type', isScript ? 'text/javascript' : 'text/html');
  const page = '<!doctype html><title>Player</title><video muted></video><script src="player.js"></script>';
  return response.end(isScript ? readFileSync(moduleAt(player.script)) : page);
});
await new Promise((listening) => served.listen(0, '127.0.0.1', listening));

const browser = await launch();
const plays = Object.entries(players).map(async ([name, { play }]) => {
  const page = await browser.newPage();
  page.on('pageerror', (error) => say({ player: name, error: String(error) }));
  await page.goto(`http://127.0.0.1:${served.address().port}/${name}/`);
  say({ opened: name });
  say({ player: name, ...(await page.evaluate(watch, { url, play: String(play), from: FROM, to: TO })) });
});
await Promise.all(plays).catch((error) => say({ error: String(error) }));
await browser.close();
process.exit(0);
