/** The name that the operator has given the site. The node writes it into the page. */
export const siteName = document.querySelector<HTMLMetaElement>('[name=application-name]')?.content ?? 'roost';
