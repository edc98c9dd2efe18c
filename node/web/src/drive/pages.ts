import '../style/drive.css';

export { Drive } from './Drive';
export { LinkPage } from './LinkPage';
export { Shared } from './Shared';
export { Trash } from './Trash';
export { WebDav } from './WebDav';
