/** Fills an element with the page of entities. */
export function mount(root: Element, token: string, language: 'en' | 'ko'): void;
