// The last step of the set-up: the plan of what was written, and applying just that.
import { call, change, commandLine } from './api.js';
import { el, said } from './dom.js';
import { linkPreview } from './links.js';
import { badge, command } from './parts.js';
import { card, choice, isGrave, isWarning, labelled, nameInput, planLines, refusal, setupScripts, working } from './setup_parts.js';

// yaml.written() gives the definition; onchange: parameters() have changed; onpass: no check
// has failed; ondone(sync, what to say).
export function planStep({ sides, name, yaml, onchange, onpass, ondone }) {
  const sync = nameInput({ value: name });
  const winners = (flag, title, fate) =>
    sides.names.map((side, i) => [`${flag} ${side}`, `${side}${title}; the rows of ${sides.names[1 - i]} ${fate}`]);
  const winner = choice([['', 'choose'], ...winners('first', '', 'are kept in the conflict journal'), ...winners('authority', ' as authority', 'go to the repair journal')]);
  const question = labelled('Which side wins', winner);
  question.hidden = true;
  const status = el('div', { role: 'status' });
  const answer = el('div', { role: 'status' }); // of applying: it outlives its plan
  const shown = el('div', { class: 'stack', tabindex: -1, role: 'group', 'aria-label': 'The plan', hidden: true });
  let nChanges = 0;
  let stranger = null; // a failed check of what is no part of this sync

  function offer(draft, parameters, changes) {
    const apply = async () => {
      const result = await change(answer, 'config.apply', parameters);
      if (result.exit) return refusal(result);
      return ondone(draft.sync, el('p', {}, badge('done', 'good'), ' The sync ', el('b', {}, said(draft.sync)),
        ` is now active as revision ${result.out.summary.revision}.`));
    };
    return el('form', { class: 'stack', 'aria-label': 'Applying', onsubmit: working(answer, 'Applying…', apply) },
      command(commandLine('config.apply', parameters)),
      el('div', { class: 'actions' }, el('button', { type: 'submit', class: changes.some(isGrave) ? 'grave' : 'primary' }, 'Apply this plan')));
  }

  async function plan() {
    const before = nChanges;
    answer.replaceChildren();
    const draft = await yaml.written();
    if (!draft?.text) return draft ? refusal(draft.result) : 'Select a table first.';
    const planned = { definition: draft.text, create: draft.creates };
    const result = await call('config.plan', planned);
    const { plan: hash, base_revision: base, checks_failed: nFailed } = result.out?.summary ?? {};
    if (hash === undefined) return refusal(result);
    // Its text would take back what somebody else has applied.
    if (base !== draft.base_revision) {
      onchange();
      return 'Another revision was applied in the meantime and is now included in the definition. Show the plan again.';
    }
    const ours = [`sync ${draft.sync}`, ...sides.names.map(side => `connection ${side}`)];
    const isOld = line => line.class === 'warning' && !ours.includes(line.what) && !line.what.startsWith('table ');
    const changes = result.out.result.filter(line => !isOld(line));
    if (!stranger && (stranger = changes.find(line => line.class === 'check failed' && !ours.includes(line.what)))) {
      onchange();
      return plan();
    }
    if (!winner.value && changes.some(line => line.class === 'first load' && line.what === ours[0])) {
      question.hidden = false;
      winner.focus();
      return 'If a key already exists on both sides, one row replaces the other, except in columns that have their own rule. Choose which side wins, then show the plan.';
    }
    const scripts = setupScripts(changes, planned);
    if (before !== nChanges) return 'Your input changed in the meantime. Show the plan again.';
    if (!nFailed) onpass();
    shown.replaceChildren(...[
      stranger && el('p', {}, 'The file contains only the new sync, and the active definition is kept, because a check failed for ',
        el('b', {}, said(stranger.what)), ': ', said(stranger.text)),
      nFailed && el('h3', {}, 'Fix the failed checks, then show the plan again.'),
      planLines(changes.filter(line => line.class === 'check failed'), 'failed checks'),
      ...nFailed ? scripts : [],
      planLines(changes.filter(line => line.change !== '!' || isGrave(line)), '', Infinity),
      planLines(changes.filter(isWarning), 'warnings'),
      linkPreview(changes, { definition: draft.text, sync: draft.sync }),
      ...nFailed ? [] : [...scripts, offer(draft, { ...planned, plan: hash, if_revision: base || undefined }, changes)],
    ].filter(Boolean));
    shown.hidden = false;
    shown.focus();
    return null;
  }

  const view = card('plan', '3. Review the plan',
    el('form', { class: 'actions', 'aria-label': 'Planning', oninput: onchange, onsubmit: working(status, 'Planning…', plan) },
      labelled('Name of the sync', sync), question,
      el('button', { type: 'submit', class: 'primary' }, 'Show the plan')),
    status, shown, answer);
  return {
    view,
    parameters: () => ({ sync: sync.value, ...winner.value && Object.fromEntries([winner.value.split(' ')]), alone: Boolean(stranger) }),
    forget() {
      nChanges++;
      shown.hidden = true;
    },
  };
}
