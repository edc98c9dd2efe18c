// The plain console: a login around its two pages. Browsers run this folder as it is, so it needs no Node.js.
import { mount as mountEntities } from './entities.js';
import { mount as mountWorkflows } from './workflows.js';

const mount = location.pathname === '/console/workflows' ? mountWorkflows : mountEntities;
const STORAGE_KEY = 'roost-operator-token';
const [login, logout, field, view] = ['login', 'logout', 'token', 'view'].map((it) => document.getElementById(it));

function enter(token) {
  sessionStorage.setItem(STORAGE_KEY, token);
  [login.hidden, logout.hidden, field.value] = [Boolean(token), !token, ''];
  if (token) mount(view, token, 'en');
  else view.replaceChildren();
}

login.onsubmit = (event) => {
  event.preventDefault();
  enter(field.value.trim());
};
logout.onclick = () => enter('');
enter(sessionStorage.getItem(STORAGE_KEY) ?? '');
