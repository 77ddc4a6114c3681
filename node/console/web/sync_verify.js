// The last verification of each table of a sync, the rows that differ, and a new run.
import { commandLine } from './api.js';
import { action, slot } from './decide.js';
import { el, said } from './dom.js';
import { count, duration, number, time } from './format.js';
import { byState, grid, numberColumn } from './grid.js';
import { badge, card, command, isOpen, looked, muted, needs, note, shownValue, toggle } from './parts.js';
import { may } from './state.js';
import { verificationBadge, verificationReason, verificationState, verificationUrgency, verifiedShare } from './verification.js';

export const DIFFERENCES_MAX = 100;
const EXIT = { done: 0, differs: 6, pending: 7 };

// The run continues in the cluster, and the table shows its progress.
function drawOutcome({ exit, out }) {
  if (exit === EXIT.done) return [badge('equal', 'good'), ' No row differs.'];
  if (exit === EXIT.differs) return [badge('differs', 'bad'), ` ${count(out.summary.differing, 'row differs', 'rows differ')}.`];
  return exit === EXIT.pending ? [badge('started', 'good'), ' The result appears in the list of tables.'] : undefined;
}

// Rows of `verify report` or `shadow report`.
export function drawDifferences({ result, summary }, query) {
  const value = (side, text) => [muted(side), ' ', text !== null && el('code', {}, shownValue(text))];
  const rows = result.filter(row => row.key !== null).map((row, i) => ({ ...row, i }));
  return [
    summary.shown < summary.differing && note('more', `The first ${number(summary.shown)} of ${count(summary.differing, 'row')} are shown.`),
    rows.length > 0 && grid({
      label: 'Differing rows', query, prefix: 'rows-', rows, key: row => row.i,
      columns: [
        { title: 'Table', cell: row => said(row.table) }, { title: 'Key', cell: row => el('code', {}, said(row.key)) },
        { title: 'Kind', cell: row => row.kind }, { title: 'Field', cell: row => row.field && said(row.field) },
        { title: 'Value', cell: row => value(row.side, row.value) }, { title: 'Other value', cell: row => value(row.other_side, row.other_value) },
        rows.some(row => row.note) && { title: 'Note', cell: row => row.note && said(row.note) },
      ],
    }),
  ];
}

// The report reads the databases and is audited, so it is fetched only on request.
function drawReport({ name, mode }, rows, query) {
  const n = rows.reduce((sum, row) => sum + Number(row.differing), 0);
  const key = `differences of ${name}`;
  return n > 0 && card('differences', 'Differing rows', [badge(number(n), 'bad'), may('operator') && toggle(key, ['Show rows', 'Hide rows'])],
    may('operator') && isOpen(key) && looked('reconcile.report', { sync: name, limit: DIFFERENCES_MAX }, n, out => drawDifferences(out, query)),
    needs('operator', 'Viewing rows'),
    mode !== 'shadow' && el('div', { class: 'next' }, el('strong', {}, 'To repair'), command(commandLine('reconcile.repair', { sync: name }))));
}

// For the whole sync or, with a table, for that one.
export function verify(sync, table, repair) {
  return action({
    label: table ? 'Verify' : 'Verify now', verb: 'Start verification', about: table ? `table ${table}` : sync, role: 'operator', keepsRow: true, outcome: drawOutcome,
    op: 'reconcile.run', parameters: { sync, table, wait: '2s' },
    effect: `${table ? 'The table' : 'All tables'} will be read on every side and compared, while applications keep writing.` +
      (repair === 'auto' ? ' This sync has repair: auto, so rows that differ will be repaired.' : ''),
  });
}

export function drawVerify({ sync, summary: { verification = [] }, query }) {
  const rows = [...verification].sort((a, b) => verificationUrgency(b) - verificationUrgency(a));
  const { every_s: every, repair } = rows[0] ?? {};
  const nLeft = rows.filter(row => row.progress && row.state !== 'unverifiable').length;
  const remark = row => [row.progress && muted(` · ${row.progress}`), verificationReason(row) && el('p', { class: 'muted' }, said(row.reason))];
  return [
    drawReport(sync, rows, query),
    card('verify', 'Verification', [muted(verifiedShare(rows)), nLeft > 0 && badge(`running, ${count(nLeft, 'table')} to go`, 'plain')],
      el('ul', { class: 'bare' }, el('li', {},
        el('div', { class: 'line' }, muted(every ? `Scheduled every ${duration(every)}` : 'Not scheduled', repair && ` · repair: ${repair}`), el('div', { class: 'actions' }, verify(sync.name, null, repair))),
        slot())),
      grid({
        label: 'Tables', query, ...byState(rows, verificationState, query), key: row => row.table, text: row => row.table,
        columns: [
          { title: 'Table', sort: row => row.table, cell: row => said(row.table) },
          { title: 'Result', sort: verificationState, cell: row => [verificationBadge(row), remark(row)] },
          { title: 'Verified', sort: row => row.verified ?? '', cell: row => row.verified && time(row.verified) },
          { title: 'Next run', sort: row => row.next ?? '', cell: row => row.next && time(row.next) },
          numberColumn('Rows', 'rows'), numberColumn('Missing', 'missing'), numberColumn('Extra', 'extra'), numberColumn('Changed', 'changed'),
        ],
      }),
      needs('operator', 'Starting a verification')),
  ];
}
