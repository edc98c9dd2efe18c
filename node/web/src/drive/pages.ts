import '../style/drive.css';

export { Activity } from './Activity';
export { Devices } from './Devices';
export { Drive } from './Drive';
export { LinkPage } from './LinkPage';
export { Shared } from './Shared';
export { Trash } from './Trash';
