/** Gives the browser the export of an account as a file. */
export function saveExport({ user, handle }: { user: string; handle: string }, items: readonly unknown[]) {
  const exported_at = new Date().toISOString();
  const text = JSON.stringify({ user, handle, exported_at, items }, null, 2);
  saveFile(`roost-${handle}-${exported_at.slice(0, 10)}.json`, new Blob([text], { type: 'application/json' }));
}

export function saveFile(download: string, content: Blob) {
  const href = URL.createObjectURL(content);
  Object.assign(document.createElement('a'), { href, download }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}
