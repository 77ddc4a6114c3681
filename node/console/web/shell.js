// The frame around every page: navigation, title bar, theme switch and connection state.
import { el, said } from './dom.js';
import { number, time } from './format.js';
import { badge, muted, toggle, typed } from './parts.js';
import { PAGES, href } from './routes.js';
import { needsSignIn, signInButton, signOutButton } from './signin.js';
import { state, summaryOf } from './state.js';

const ICONS = {
  '': 'M2.5 2.5h4.5v6H2.5zM9.5 2.5h4v3.5h-4zM9.5 8.5h4v5h-4zM2.5 11h4.5v2.5H2.5z',
  syncs: 'M2.5 5h11L11 2.5M13.5 11h-11L5 13.5',
  nodes: 'M2.5 2.5h11v4.5h-11zM2.5 9h11v4.5h-11zM5 4.75h.5M5 11.25h.5',
  conflicts: 'M8 14V9L3.5 4.5M8 9l4.5-4.5M3 7.5V4h3.5M13 7.5V4H9.5',
  'dead-letters': 'M2 9l2-6h8l2 6v4H2zM2 9h3.5l1 1.5h3l1-1.5H14',
  'schema-changes': 'M2.5 2.5h11v11h-11zM2.5 6h11M6.5 6v7.5M8.5 9.75h3M10 8.25v3',
  changes: 'M1.5 8h3l2-5 3 10 2-5h3',
  definition: 'M3.5 2h6l3 3v9h-9zM6 8h4M6 11h4',
  setup: 'M8 2a6 6 0 1 0 0 12A6 6 0 0 0 8 2M8 5.5v5M5.5 8h5',
  browse: 'M7 2.5a4.5 4.5 0 1 0 0 9 4.5 4.5 0 0 0 0-9M10.5 10.5l3 3',
  connections: 'M6 2v3M10 2v3M4 5h8v2.5a4 4 0 0 1-8 0zM8 11.5V14',
  secrets: 'M3.5 7h9v6.5h-9zM5.5 7V5a2.5 2.5 0 0 1 5 0v2',
  erasures: 'M2.5 4h11M6 4V2h4v2M4 4l.7 10h6.6L12 4',
  tokens: 'M5 8a3 3 0 1 0 0 6 3 3 0 0 0 0-6M7.2 8.8l6.3-6.3M11 5l2 2',
  audit: 'M2.5 4H3M2.5 8H3M2.5 12H3M5.5 4h8M5.5 8h8M5.5 12h8',
  system: 'M2 3h12v8H2zM5.5 13.5h5M8 11v2.5',
  light: 'M8 5.5a2.5 2.5 0 1 0 0 5 2.5 2.5 0 0 0 0-5M8 1.5v1.5M8 13v1.5M1.5 8H3M13 8h1.5M3.4 3.4l1 1M11.6 11.6l1 1M3.4 12.6l1-1M11.6 4.4l1-1',
  dark: 'M13.5 9.5A6 6 0 1 1 6.5 2.5a5 5 0 0 0 7 7',
};
const THEMES = { system: 'System theme', light: 'Light theme', dark: 'Dark theme' };

const icon = name => el('svg', { class: 'icon', viewBox: '0 0 16 16', 'aria-hidden': 'true' }, el('path', { d: ICONS[name] }));

function drawLink(page, route) {
  const n = page.count?.();
  return el('a', { key: page.path, href: href([page.path]), 'aria-current': page === route.page && 'page' },
    icon(page.path), page.title, n > 0 && [' ', el('span', { class: 'count' }, number(n))]);
}

function drawThemes() {
  const root = document.documentElement;
  const choose = theme => () => {
    localStorage.setItem('theme', root.dataset.theme = theme);
    state.draw();
  };
  return el('div', { class: 'segments', role: 'group', 'aria-label': 'Theme' }, Object.entries(THEMES).map(([theme, title]) =>
    el('button', { type: 'button', title, 'aria-label': title, 'aria-pressed': String(root.dataset.theme === theme), onclick: choose(theme) }, icon(theme))));
}

export function drawSidebar(route) {
  const groups = [...new Set(PAGES.map(page => page.group))];
  return [
    el('a', { class: 'brand', href: '#/' }, el('img', { src: 'icon.svg', alt: '' }), el('b', {}, 'Synod'), ' ', muted(summaryOf('status').cluster)),
    toggle('menu', ['Menu', 'Close menu']),
    el('nav', { 'aria-label': 'Pages' }, groups.map(group => [
      group && el('p', { key: group, class: 'caption' }, group),
      PAGES.filter(page => page.group === group && !page.isUnlisted).map(page => drawLink(page, route)),
    ])),
    drawThemes(),
  ];
}

function drawTrouble({ trouble, heardAt, session, hasLostToken }) {
  if (!trouble) {
    return hasLostToken && session?.has_token === false && [badge('Your token has expired or is not valid.', 'warn'),
      ' Sign in with another token, or get a new link with ', typed('console', 'token'), '.'];
  }
  const since = heardAt ? ` The data shown is from ${time(heardAt)}.` : '';
  if (needsSignIn()) return session && [badge('Your session has ended.', 'warn'), since, ' ', signInButton()];
  if (trouble.status) return [badge('Request refused.', 'bad'), ' ', said(trouble.message), since];
  return [badge(`${session?.node ?? 'The node'} is not responding.`, 'bad'), since,
    ' This page reconnects automatically. In the meantime, open the console of another node or run ', typed('status'), '.'];
}

function drawAccount({ session }) {
  return session && [muted(session.has_token ? [said(session.who), `, ${session.role}`] : `no token: ${session.role}`),
    session.has_token ? signOutButton() : el('a', { href: '#/signin' }, 'Sign in')];
}

export function drawHeader({ page, parts }) {
  const { cluster, leader } = summaryOf('status');
  const alarm = drawTrouble(state);
  const name = page?.path === 'syncs' && parts[0];
  return [
    el('div', { class: 'bar-top' },
      el('h1', {}, name ? [el('a', { href: '#/syncs' }, page.title), muted('/'), said(name)] : page?.title ?? 'Page not found'),
      el('div', { class: 'session' },
        cluster && !leader && badge('no leader', 'bad'), ' ',
        el('span', { class: 'account' }, drawAccount(state)), ' ',
        state.session && (state.trouble ? badge('stale', 'warn') : badge('live', 'good')))),
    el('div', { class: 'trouble', role: 'alert' }, alarm && el('p', {}, alarm)),
  ];
}
