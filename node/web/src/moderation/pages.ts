// What is loaded when a page about the site or its moderation is opened.
import '../style/moderation.css';

export { About } from './About';
export { Accounts } from './Accounts';
export { Invitations } from './Invitations';
export { Join } from './Join';
export { Log } from './Log';
export { Queue } from './Queue';
export { ReportDialog } from './ReportDialog';
export { HiddenProfile } from './HiddenProfile';
export { Tags } from './Tags';
