// What is loaded when a page about people is opened.
import '../style/people.css';

export { Blocked, Muted } from './Barred';
export { EditProfile } from './EditProfile';
export { Files } from './Files';
export { ListMembers, ListPage } from '../discovery/lists/ListPage';
export { Lists } from '../discovery/lists/Lists';
export { MyData } from './MyData';
export { Privacy } from './Privacy';
export { Profile } from './Profile';
export { Reactors } from './Reactors';
export { FollowersPage, FollowingPage } from './Relatives';
export { Requests } from './Requests';
