// On top: is it well, and if not, the one next step.
import { el, said } from './dom.js';
import { count, number, rate } from './format.js';
import { badge, command, list, muted, note, toneOf, typed, withFlags } from './parts.js';
import { href } from './routes.js';
import { rowsOf, state, summaryOf, syncs, total, waitingColumns } from './state.js';

const PROBLEMS_SHOWN = 2;
const WORDS = { OK: 'note', WARN: 'warning', CRIT: 'critical' };
// The page on which a suggested command can be carried out.
const PLACES = [
  [/^conflict /, 'conflicts', name => href(['conflicts'], { sync: name, state: 'open' })],
  [/^dlq /, 'dead letters', name => href(['dead-letters'], { sync: name })],
  [/^schema /, 'schema changes', () => href(['schema-changes'])],
  [/^(verify|repair|reconcile) /, 'verification', name => name && href(['syncs', name, 'verification'])],
  [/^sync /, 'sync', name => name && href(['syncs', name])],
  [/^node list/, 'nodes', () => href(['nodes'])],
];

function linkFor(line, isFirst) {
  const words = line.split(' ').slice(1);
  const name = words.slice(2).find(word => syncs().some(sync => sync.name === word));
  const [, title, placeOf] = PLACES.find(([pattern]) => pattern.test(words.join(' '))) ?? [];
  const place = placeOf?.(name);
  return place && !`${location.hash.split('?')[0]}/`.startsWith(`${place.split('?')[0]}/`) &&
    el('a', { class: isFirst ? 'button primary' : 'button', href: place }, `Open ${title}`);
}

export function nextStep({ next, command: line }, isFirst) {
  const remark = next.slice(line.length).replace(/^ +# /, '');
  const link = linkFor(line, isFirst);
  return el('div', { class: 'next' }, link, muted(link ? 'or run' : 'Next'), command(line), remark && muted(withFlags(remark)));
}

export const tile = (label, figure, link, isOff) => el(link ? 'a' : 'div', { class: 'tile', href: link },
  el('b', { class: isOff && 'badge warn' }, figure), ' ', muted(label));

function drawProblem(problem) {
  return el('li', { key: `${problem.about} ${problem.next}`, class: 'problem' },
    problem.stops && problem.level !== 'CRIT' ? badge('blocking', 'bad')
      : badge(WORDS[problem.level], problem.level === 'OK' ? 'plain' : toneOf(problem.level)),
    el('p', {}, said(problem.text)), nextStep(problem));
}

const troubled = () => syncs().filter(sync => sync.trouble);

function tally() {
  const { failures_tolerated: spare } = summaryOf('status');
  const ofAll = (rows, isWell, what, path) => {
    const n = rows.filter(isWell).length;
    return tile(what, `${n} of ${rows.length}`, href([path]), n < rows.length);
  };
  const some = (n, what, link) => tile(n === 1 ? what : `${what}s`, number(n), link, n > 0);
  return el('div', { class: 'tally' },
    ofAll(syncs(), sync => !sync.trouble, 'syncs healthy', 'syncs'),
    ofAll(rowsOf('status'), node => node.state !== 'unreachable', 'nodes reachable', 'nodes'),
    tile(spare === 1 ? 'failure tolerated' : 'failures tolerated', number(spare), href(['nodes']), spare === 0 && rowsOf('status').length > 1),
    tile('changes applied', rate(total('changes_per_s'))),
    some(total('conflicts_open'), 'open conflict', href(['conflicts'], { state: total('conflicts_open') > 0 && 'open' })),
    some(total('letters'), 'dead letter', href(['dead-letters'])),
    some(rowsOf('schema').length + waitingColumns().length, 'schema change', href(['schema-changes'])));
}

// {tone, words}: also for the title of the tab.
export function verdict() {
  const { health, problems = [], problems_left_out: more } = summaryOf('status');
  if (state.trouble || state.blocks.status?.fault || !health) return { tone: 'warn', words: 'Unknown' };
  if (health === 'OK' && !troubled().length) return { tone: 'good', words: 'Healthy' };
  const n = problems.filter(problem => problem.level !== 'OK').length + more;
  const held = syncs().filter(sync => sync.flow === 'held');
  // Where problems are counted, they tell of the rest.
  const rest = troubled().filter(sync => sync.flow === 'starting' || (health === 'OK' && sync.flow !== 'held'));
  const words = [
    held.length && `${held.length === 1 ? held[0].name : count(held.length, 'sync')} not replicating`,
    rest.length && `${held.length ? `${rest.length} more` : count(rest.length, 'sync')} ${rest.every(sync => sync.flow === 'starting') ? 'starting' : 'with problems'}`,
    health !== 'OK' && count(n, 'problem'),
  ].filter(Boolean).join(', ');
  return health === 'CRIT' ? { tone: 'bad', words: `Critical: ${words}` } : { tone: held.length ? 'bad' : 'warn', words };
}

export function drawHealth() {
  const { health, problems = [], problems_left_out: more } = summaryOf('status');
  const { tone, words } = verdict();
  const fault = state.blocks.status?.fault;
  const first = health === 'OK' && !troubled().length ? null : problems[0];
  return el('section', { key: 'health', id: 'health', class: `stack ${tone}`, 'aria-label': 'Health' },
    el('div', { class: 'card health' },
      el('div', { class: 'head' }, el('h2', { 'aria-live': 'polite' }, badge(words, tone)),
        tone === 'good' && muted(syncs().length ? 'All syncs are running, and nothing needs attention.' : 'Nothing needs attention.')),
      fault ? note('fault', said(fault)) : null,
      health && (state.trouble || fault) ? note('last', `Last known state: ${first ? '' : 'healthy.'}`) : null,
      first && el('div', { class: 'lead' }, el('p', { class: 'first' }, said(first.text)), nextStep(first, true)),
      list('problems', problems.filter(problem => problem !== first), PROBLEMS_SHOWN, drawProblem),
      more > 0 && note('more', `${count(more, 'problem')} not listed: `, typed('doctor'))),
    health && tally());
}
