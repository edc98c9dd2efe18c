// What is loaded when a page about the site or its moderation is opened.
import '../style/moderation.css';

export { About } from './About';
export { Join } from './Join';
