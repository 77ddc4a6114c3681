// When each table was last verified, and what differs; those that need attention first.
import { el, said } from './dom.js';
import { count, number, time } from './format.js';
import { badge, list, muted, note, section, typed } from './parts.js';
import { summaryOf } from './state.js';

const TABLES_SHOWN = 5;
const TONES = { differs: 'bad', equal: 'good', pending: 'plain', off: 'plain' };

function drawTable(row) {
  const kinds = ['missing', 'extra', 'changed'].filter(kind => row[kind] > 0).map(kind => `${number(row[kind])} ${kind}`);
  const facts = [row.sync, row.verified ? `verified ${time(row.verified)}` : 'never verified', row.running && 'verifying now'];
  return el('li', { key: `${row.sync} ${row.table}` },
    el('div', { class: 'line' },
      el('div', {}, el('b', {}, said(row.table)), ' ', muted(facts.filter(Boolean).join(' · '))),
      badge(row.state.replace('_', ' '), TONES[row.state] ?? 'warn')),
    row.differing > 0 && el('p', { class: 'why' }, `Rows: ${kinds.join(', ')}. `,
      typed('reconcile', 'report', row.sync, '--table', row.table)),
    row.reason && note('reason', said(row.reason)));
}

export function drawVerification() {
  const rows = summaryOf('status').verification ?? [];
  const nEqual = rows.filter(row => row.state === 'equal').length;
  return rows.length > 0 && section('verification', 'Verification',
    muted(`${number(nEqual)} of ${count(rows.length, 'table')} verified as equal`),
    list('verified tables', rows, TABLES_SHOWN, drawTable));
}
