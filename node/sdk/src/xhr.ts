/** Like `fetch`, but reports how much of the body has been sent, which only XMLHttpRequest can. */
export async function fetchWithProgress(url: string, init: RequestInit, onProgress: (part: number) => void) {
  if (!globalThis.XMLHttpRequest) {
    const response = await fetch(url, init);
    if (response.ok) onProgress(1);
    return response;
  }
  const request = new XMLHttpRequest();
  request.open(init.method!, url);
  request.responseType = 'blob';
  for (const [name, value] of new Headers(init.headers)) request.setRequestHeader(name, value);
  request.upload.onprogress = ({ loaded, total }) => onProgress(total ? loaded / total : 1);
  init.signal?.addEventListener('abort', () => request.abort());
  await new Promise((resolve) => {
    request.onloadend = resolve;
    request.send(init.body as Blob | string | null);
  });
  const { status, response } = request;
  if (!status) throw new TypeError('The request failed.');
  const lines = request.getAllResponseHeaders().matchAll(/^(.+?): (.*)$/gm);
  const headers = [...lines].map(([, name, value]): [string, string] => [name!, value!]);
  return new Response(status === 204 ? null : response, { status, headers });
}
