// A shop for bird watchers. It also receives the webhooks of the demo.
const GOODS = {
  binoculars: 'Eight times closer to the heron, and light enough for a long walk.',
  feeder: 'Larch wood with a copper roof. Squirrels need a week to work it out.',
  thermos: 'Keeps lentil soup hot from the bridge to the lake and back.',
};

export default {
  async fetch(request, env) {
    const name = new URL(request.url).pathname.split('/')[2];
    if (name === 'stock') return Response.json({ binoculars: Number(await env.STORE.get('stock:binoculars')) });
    if (request.method === 'POST') {
      console.log(`received ${name}`);
      return Response.json({});
    }
    const [title, text] = Object.hasOwn(GOODS, name) ? [name, GOODS[name]] : ['Bird shop', 'All for a day by the river.'];
    const links = Object.keys(GOODS).map((it) => `<li><a href="/shop/${it}">${it}</a>`);
    const page = `<!doctype html><title>${title}</title><h1>${title}</h1><p>${text}<ul>${links.join('')}</ul>`;
    return new Response(page, { headers: { 'content-type': 'text/html; charset=utf-8' } });
  },
};
