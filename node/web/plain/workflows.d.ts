/** Fills an element with the page of workflows. */
export function mount(root: Element, token: string, language: 'en' | 'ko'): void;
