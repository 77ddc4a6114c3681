// What the blocks are made of.
import { commandLine, failure } from './api.js';
import { el, said } from './dom.js';
import { number, time } from './format.js';
import { may, read, state } from './state.js';

const TONES = {
  bad: ['CRIT', 'blocked', 'gap', 'not replicating', 'stalled', 'stopped', 'unassigned', 'unreachable'],
  good: ['OK', 'running', 'loading', 'replicating', 'shadow', 'leader', 'follower'],
};

// What we have no word for deserves a look.
export const toneOf = word => Object.keys(TONES).find(tone => TONES[tone].includes(word)) ?? 'warn';

// Each tone has a shape of its own, beside its colour.
export const badge = (text, tone = toneOf(text)) => el('span', { class: `badge ${tone}` }, text);

export const pill = text => el('span', { class: `badge pill ${toneOf(text)}` }, text);

export const muted = (...children) => el('span', { class: 'muted' }, children);
export const note = (key, ...children) => el('p', { key, class: 'note' }, children);
// A line does not break within a flag.
export const withFlags = text => text.split(/(?<= )(--?[a-z][a-z-]{0,20})/)
  .map((part, i) => i % 2 ? el('span', { class: 'flag' }, part) : said(part));
export const code = text => el('code', {}, withFlags(text));

// A value as synodctl prints it, with the line breaks of a text.
export const shownValue = text => said(/^(\(from .*?)?"/.test(text)
  ? text.replace(/\\(x0a|.)/g, (all, what) => what === 'x0a' ? '↵\n' : all) : text);
export const typed = (...args) => code(commandLine(args));

export function worstFirst(rows) {
  const rank = row => ['bad', 'warn', 'good'].indexOf(toneOf(row.state)) * 2 + !row.problem;
  return [...rows].sort((a, b) => rank(a) - rank(b));
}

export function command(line) {
  const copy = async ({ currentTarget: button }) => {
    button.textContent = await navigator.clipboard.writeText(line).then(() => 'Copied', () => 'Copy manually');
  };
  return el('div', { class: 'command' }, code(line),
    el('button', { type: 'button', class: 'quiet', 'aria-label': `Copy ${line}`, onclick: copy }, 'Copy'));
}

export function card(id, title, aside, ...children) {
  return el('section', { key: id, id, class: 'card', 'aria-labelledby': `${id}-title`, tabindex: -1 },
    el('div', { class: 'head' }, el('h2', { id: `${id}-title` }, title), aside), children);
}

// The card of a block of the overview. It keeps old rows, and then shows their age.
export function section(id, title, aside, ...children) {
  const fault = state.blocks[id]?.fault;
  const old = [state.blocks[id], state.blocks.status].find(block => block?.at && (block.fault || state.trouble));
  return card(id, title, [aside, old && el('span', { class: 'old' }, badge(`as of ${time(old.at)}`, 'warn'))],
    fault ? note('fault', badge('unavailable', 'bad'), ' ', said(fault)) : null, children);
}

// "Nothing" is said only of a block that was read.
export const none = (block, text) => state.blocks[block]?.out ? note('none', text) : null;

export const isOpen = (key, atFirst = false) => state.opened.get(key) ?? atFirst;

export function toggle(key, labels, { atFirst = false, about } = {}) {
  const is = isOpen(key, atFirst);
  const onclick = () => {
    state.opened.set(key, !is);
    state.draw();
  };
  return el('button', {
    key, type: 'button', class: 'quiet', 'aria-expanded': String(is), onclick,
    'aria-label': about && `${labels[+is]}: ${about}`,
  }, labels[+is]);
}

// The first so many rows, and a button that says how many it leaves out.
export function list(key, rows, most, drawRow) {
  const shown = isOpen(key) ? rows : rows.slice(0, most);
  return [
    el('ul', { key, class: 'rows' }, shown.map(drawRow)),
    rows.length > most && el('p', { key, class: 'more' },
      toggle(key, [`Show ${number(rows.length - most)} more`, 'Show fewer'], { about: key })),
  ];
}

// Draws the output of an operation that only reads, once it has arrived.
export function looked(operation, parameters, version, drawOut) {
  const result = read(operation, parameters, version);
  if (!result) return note('reading', 'Loading…');
  if (result.exit !== 0) return note('unread', said(failure(result)));
  return [result.fault && !state.trouble && note('stale', badge('not up to date', 'warn'), ' ', said(result.fault)), drawOut(result.out)];
}

export function table(label, titles, rows) {
  return el('table', { 'aria-label': label },
    el('thead', {}, el('tr', {}, titles.map(title => el('th', { scope: 'col' }, title)))),
    el('tbody', {}, rows));
}

export function needs(role, what) {
  return !may(role) && note('needs', `${what} requires the ${role} role. `, el('a', { href: '#/signin' }, 'Sign in'),
    ' with a token that has it, or get a login link with ', typed('console', 'token'), '.');
}

// Pieces side by side, as parts of a whole: [[class, size], ...].
export function bar(label, whole, pieces) {
  let x = 0;
  return el('svg', { class: 'bar', viewBox: '0 0 100 1', preserveAspectRatio: 'none', role: 'img', 'aria-label': label },
    pieces.map(([name, size]) => {
      const width = Math.max(1, 100 * size / whole);
      x += width;
      return el('rect', { class: name, x: (x - width).toFixed(1), width: width.toFixed(1), height: 1 });
    }));
}

export const stylesheet = file => document.head.append(el('link', { rel: 'stylesheet', href: file }));

export const columns = (key, ...stacks) =>
  el('div', { key, class: 'columns' }, stacks.map(stack => el('div', { class: 'stack' }, stack)));

// Links to the parts of a page: [[text, href, isCurrent], ...].
export const tabs = (label, links) => el('nav', { class: 'tabs', 'aria-label': label },
  links.map(([text, href, isCurrent]) => el('a', { href, 'aria-current': isCurrent && 'page' }, text)));

// The key / moves the focus to the first of these in a page.
export const searchBox = (label, value, onsearch) => el('input', {
  type: 'search', value, placeholder: label, 'aria-label': label, autocomplete: 'off', spellcheck: 'false',
  oninput: ({ target }) => onsearch(target.value),
});

export const empty = (...children) => el('p', { class: 'empty' }, children);
