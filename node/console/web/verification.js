// When each table was last verified, and what differs; those that need attention first.
import { el, said } from './dom.js';
import { count, number, time } from './format.js';
import { badge, list, muted, none, note, section } from './parts.js';
import { href } from './routes.js';
import { summaryOf } from './state.js';

const TABLES_SHOWN = 4;
const TONES = { differs: 'bad', equal: 'good', 'no differences': 'good', pending: 'plain', off: 'plain' };

// Without a schedule the state stays "off", even after a run on request.
export const verificationState = row => row.state === 'off' && row.verified ? 'no differences' : row.state.replace('_', ' ');
export const verificationBadge = row => badge(verificationState(row), TONES[verificationState(row)] ?? 'warn');
export const verificationUrgency = row => ['warn', 'bad'].indexOf(TONES[verificationState(row)] ?? 'warn');
export const verificationReason = row => !row.reason?.includes('`reconcile: off`') && row.reason;
export const verifiedShare = rows =>
  `${number(rows.filter(row => TONES[verificationState(row)] === 'good').length)} of ${count(rows.length, 'table')} verified without differences`;

function drawTable(row) {
  const kinds = ['missing', 'extra', 'changed'].filter(kind => row[kind] > 0).map(kind => `${number(row[kind])} ${kind}`);
  const facts = [row.sync, row.verified ? `verified ${time(row.verified)}` : 'no result yet', row.running && 'verifying now'];
  return el('li', { key: `${row.sync} ${row.table}` },
    el('div', { class: 'line' },
      el('div', {}, el('a', { href: href(['syncs', row.sync, 'verification']) }, said(row.table)), ' ', muted(facts.filter(Boolean).join(' · '))),
      verificationBadge(row)),
    row.differing > 0 && el('p', { class: 'why' }, `Rows: ${kinds.join(', ')}.`),
    verificationReason(row) && note('reason', said(row.reason)));
}

export function drawVerification() {
  const rows = summaryOf('status').verification ?? [];
  return section('verification', 'Verification', rows.length > 0 && muted(verifiedShare(rows)),
    list('verified tables', rows, TABLES_SHOWN, drawTable), rows.length === 0 && none('status', 'No tables to verify.'));
}
