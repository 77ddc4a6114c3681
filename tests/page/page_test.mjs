// One night at the shop, step by step: each finds it as the one before has left it.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { test } from 'node:test';
import { button, confirmButton, go, runIt, sees, shownCommand } from './hands.mjs';
import { assertLooks } from './looks.mjs';
import { pageTest, until } from './rig.mjs';
import { HEBREW, HUGE, N_LETTERS, TAGS, TURNED, openShop, pause, syncOf } from './shop.mjs';

const WEB_BYTES_MAX = 340 * 1024;
const FIRST_VIEW_BYTES_MAX = 68 * 1024;
const WEB = new URL('../../node/console/web/', import.meta.url);

// Behind a step that failed the others would only wait for their deadlines.
let failed = null;
function step(name, body) {
  pageTest(name, async rig => {
    assert.equal(failed, null, `not tried, for this has failed: ${failed}`);
    failed = name;
    await body(rig);
    failed = null;
  });
}

test('the page is small, and makes no markup of text', () => {
  const files = fs.readdirSync(WEB).map(name => fs.readFileSync(new URL(name, WEB)));
  const size = Buffer.concat(files).length;
  assert.ok(size <= WEB_BYTES_MAX, `${size} bytes`);
  assert.doesNotMatch(files.join(), /innerHTML|outerHTML|insertAdjacentHTML|document\.write/);
});

test('index.html names all modules of the first view, and no others', () => {
  const named = (file, pattern) => [...fs.readFileSync(new URL(file, WEB), 'utf8').matchAll(pattern)].map(match => match[1]);
  const needed = new Set(['theme.js', 'page.js']);
  for (const file of needed) for (const name of named(file, /from '\.\/(.+)'/g)) needed.add(name);
  assert.deepEqual(named('index.html', /"(\w+\.js)"/g).sort(), [...needed].sort());
  const loaded = ['index.html', ...named('index.html', /"(\w+\.(?:js|css))"/g)];
  const size = Buffer.concat(loaded.map(name => fs.readFileSync(new URL(name, WEB)))).length;
  assert.ok(size <= FIRST_VIEW_BYTES_MAX, `${size} bytes`);
});

step('each block shows the cluster, and odd text as text', async rig => {
  await openShop(rig);
  const page = await rig.visit();

  await sees(page, '#health .first', /^table people .* is paused/);
  await sees(page, '#health.bad h2', 'not replicating');
  const first = rig.ctl(['status']).summary.problems[0];
  assert.equal(await page.locator('#health .first').textContent(), first.text);
  assert.equal(await page.locator('#health .lead code').textContent(), first.command);
  assert.equal(await page.locator('#health').getByRole('button', { name: /^Copy / }).count(),
    await page.locator('#health .first, #health .problem').count());
  assert.equal(new URL(page.url()).hash, '');
  await until('each sync has a curve', async () => await page.locator('#syncs .curve .line').count() === 3);
  assert.match(rig.ctl(['events', '--type', 'leader_elected']).result[0].text, /at startup$/);
  await sees(page, '#failovers', /No failovers|was elected|failed/);
  assert.doesNotMatch(await page.locator('#failovers').textContent(), /at startup/);
  await rig.shoot(page, 'overview');
  await sees(page, '#health .tile', '1 failure tolerated');
  assert.doesNotMatch(await page.locator('header').textContent(), /term/);
  await page.locator('#health .lead').getByRole('link', { name: 'Open schema changes' }).click();
  await sees(page, '#schema code', /add column "?mail/i);
  await go(page, 'changes');
  await sees(page, '#changes li', '2 more rows in this entry not shown');
  await go(page, 'nodes');
  for (const node of ['n1', 'n2', 'n3']) {
    await sees(page, `.node:has(h3:text-is("${node}"))`, /disk.* free.*log.* of 1 GiB.*node certificate.*expires in/);
  }
  const { name, node } = rig.ctl(['status']).summary.tasks[0];
  await sees(page, `.node:has(h3:text-is("${node}"))`, name);

  await go(page, 'conflicts?row=A-1001');
  const row = field => page.locator('.detail tr', { has: page.getByText(field, { exact: true }) });
  const cells = async field => (await row(field).locator('td').allTextContents()).sort();
  await row('qty').waitFor();
  assert.deepEqual(await cells('qty'), ['9', HUGE]);
  assert.deepEqual(await cells('price'), ['0.1', '1234567.891']);
  const names = (await cells('name')).join();
  assert.ok(names.includes(JSON.stringify(TAGS)) && names.includes('gnp.U+202Eexe'), names);
  assert.equal(await page.locator('main img').count(), 0);
  assert.equal(await row('qty').getByRole('img', { name: 'differs' }).count(), 1);
  assert.equal(await row('shelf').getByRole('img').count(), 0);
  // Left to itself, the number behind the Hebrew words would stand in front of them.
  const [words, behind] = await row('name').locator('bdi').evaluate(phrase => {
    const range = new Range();
    range.setStart(phrase.nextSibling, 1);
    range.setEnd(phrase.nextSibling, 3);
    return [phrase.getBoundingClientRect().right, range.getBoundingClientRect().left];
  });
  assert.ok(words <= behind);

  await button(page, 'Use paris').click();
  assert.equal(await confirmButton(page).textContent(), 'Resolve with paris');
  await assertLooks(page);
  await rig.shoot(page, 'conflict');

  await go(page, 'dead-letters');
  await sees(page, '.bulk', '30 dead letters');
  await sees(page, '.detail .why', 'the books are closed');
  await sees(page, '.detail td', '</td>');
  assert.equal(await page.locator('main img').count(), 0);
});

step('on a phone the header is small, and the pages are in a menu', async rig => {
  const page = await rig.visit({ viewport: { width: 390, height: 844 } });
  const link = page.getByRole('link', { name: /^Schema changes/ });
  const headerHeight = async () => (await page.locator('main').boundingBox()).y;
  await sees(page, 'header', 'live');
  assert.ok(await headerHeight() < 100);

  await button(page, 'Menu').click();
  await link.click();
  await sees(page, 'h1', 'Schema changes');
  await link.waitFor({ state: 'hidden' });
  assert.ok(await headerHeight() < 100);
});

step('a command means to a shell what is run, and no number is rounded', async rig => {
  const page = await rig.visit({ role: null });
  const words = [TAGS, TURNED, HEBREW, '', 'a\nb', '$HOME `id` \\ !', "\u202e'\\", '~', 'qty=9'];

  const [line, parsed] = await page.evaluate(async ([args, huge]) => {
    const api = await import('./api.js');
    return [api.commandLine(args), api.parse(`[${huge}, -${huge}, 7, 0.12345678901234567, "\\" ${huge}"]`)];
  }, [words, HUGE]);

  const heard = execFileSync('bash', ['-c', `synodctl() { printf '%s\\0' "$@"; }; ${line}`], { encoding: 'utf8' });
  assert.deepEqual(heard.split('\0').slice(0, -1), words);
  assert.deepEqual(parsed, [HUGE, `-${HUGE}`, 7, 0.12345678901234567, `" ${HUGE}`]);
});

step('who may not has no button, and is told which role may', async rig => {
  const viewer = await rig.visit({ role: null });
  const operator = await rig.visit({ role: 'operator' });

  for (const path of ['syncs', 'conflicts', 'dead-letters', 'changes']) {
    await go(viewer, path);
    await sees(viewer, `#page-${path}`, /requires the operator role.*synodctl console token/);
    assert.equal(await viewer.locator('main button:not(.quiet)').count(), 0);
    assert.doesNotMatch(await viewer.locator('main').textContent(), /A-1001/);
  }
  await sees(operator, 'header', 'otto, operator');
  await until('it may pause', async () => await button(operator, 'Pause: ').count() === 3);
  await go(operator, 'schema-changes');
  await sees(operator, '#schema', /run on approval.*requires the admin role/);
  assert.equal(await button(operator, 'Approve').count(), 0);
});

step('a redraw leaves focus, selection, a frozen list and a half-made decision', async rig => {
  const changes = await rig.visit({ at: 'changes' });
  await button(changes, 'Freeze').click();
  const frozen = await changes.locator('#changes ul').textContent();
  const overview = await rig.visit();
  await button(overview, 'Pause: stock').click();
  const page = await rig.visit({ at: 'dead-letters' });
  await button(page, 'Discard: ').click();
  await page.keyboard.type('ord');
  const id = (await shownCommand(page)).match(/discard (\d+)/)[1];
  await changes.getByRole('link', { name: 'Dead letters' }).locator('.count').selectText();

  rig.ctl(['dlq', 'discard', id, '--yes']);
  rig.ctl(['sync', 'pause', 'stock', '--yes']);
  rig.sql('berlin', `insert into items values ('C-3', 'x${HEBREW.repeat(9)}', 3, 1, null)`);
  await sees(page, '.detail', 'no longer queued');
  await sees(changes, '#changes', 'At least 1 row arrived since');
  await sees(page, '.bulk', '29 dead letters');

  assert.equal(await changes.evaluate(() => getSelection().toString()), '30');
  assert.equal(await changes.locator('#changes ul').textContent(), frozen);
  assert.ok(await confirmButton(page).isDisabled());
  await page.keyboard.type('ers\n');
  await sees(page, '.decision [role=status]', 'failed');
  await page.keyboard.press('Escape');
  await button(page, 'Discard: ').waitFor();
  assert.equal(await shownCommand(overview), 'synodctl sync pause stock --yes');
  await button(overview, 'Cancel').click();
  await button(changes, 'Unfreeze').click();
  await sees(changes, '#changes li', /items sku="C-3" upsert in berlin.*name="xשלום.*\.\.\. qty=3/);
  await button(overview, 'Resume: stock').click();
  await runIt(overview);
  await until('it goes on', () => rig.sql('paris', "select qty from items where sku = 'C-3'") === '3');
});

step('a conflict is decided by keyboard, one that was changed since with force', async rig => {
  const [first, second] = rig.ctl(['conflict', 'list', '--open']).result;
  const page = await rig.visit({ role: 'operator', at: `conflicts?state=open&id=${first.id}` });
  const both = where => ['berlin', 'paris'].map(side => rig.sql(side, `select qty from items where ${where}`)).join();

  await button(page, 'Use berlin').press('Enter');
  await page.keyboard.press('Enter');
  assert.equal(await shownCommand(page), `synodctl conflict resolve ${first.id} --pick berlin --yes`);
  assert.equal(syncOf(rig, 'stock').conflicts_open, 2);
  for (const key of ['Tab', 'Tab', 'Enter']) await page.keyboard.press(key);
  await sees(page, '.decision', 'done');
  const card = page.locator('.detail');
  await card.getByRole('button', { name: 'Use' }).first().waitFor({ state: 'hidden' });
  assert.doesNotMatch(await card.innerText(), /Until you resolve/);
  await page.keyboard.press('Enter');
  await until('both have it', () => both("sku = 'A-1001'") === `${HUGE},${HUGE}`);

  await button(page, `Enter values: conflict ${second.id}`).click();
  await page.keyboard.type('77');
  assert.equal(await shownCommand(page), `synodctl conflict resolve ${second.id} --set qty=77 --yes`);
  rig.sql('paris', "update items set qty = 50 where name = 'Bell'");
  await until('it is known', () => rig.ctl(['conflict', 'show', String(second.id)], { nodes: ['n1'] }).summary.changed_since);
  await confirmButton(page).click();
  await sees(page, '.decision', 'not done the row has changed since');
  await sees(page, '.detail .badge', 'changed since');
  await sees(page, '.detail .differs td:last-child', /^50$/);
  await assertLooks(page);
  await rig.shoot(page, 'moved');
  assert.match(await shownCommand(page), / --force --set qty=77 /);
  await runIt(page);
  await until('both have it', () => both("name = 'Bell'") === '77,77');
  assert.equal(rig.ctl(['conflict', 'show', String(first.id)]).summary.by, 'otto');
});

step('letters are replayed and a schema change is approved, and all is well', async rig => {
  const page = await rig.visit({ at: 'dead-letters' });
  const copied = () => Number(rig.sql('reports', 'select count(*) from orders'));
  rig.sql('reports', 'drop trigger closed');

  await button(page, 'Replay: ').first().click();
  assert.match(await shownCommand(page), /^synodctl dlq replay \d+ --yes$/);
  await runIt(page, /written|queued/);
  await until('the row is there', () => copied() === 1);
  await button(page, 'Replay all').click();
  await runIt(page, /written|queued/);
  await go(page, 'schema-changes');
  await button(page, 'Approve').click();
  await runIt(page);
  await page.locator('#schema li').waitFor({ state: 'detached' });
  await go(page, '');

  await until('all but the discarded one are there', () => copied() === N_LETTERS - 1);
  await until('the column is there', () => rig.sql('reports', 'select * from people') === '1|Ada|ada@example.org');
  await sees(page, '#health h2', 'Healthy');
  await rig.shoot(page, 'well');
});

step('a row that rules made of both is shown, and a decision leaves its sum', async rig => {
  const both = () => ['berlin', 'paris'].map(side => rig.sql(side, 'select sold, stage from deals')).join();
  for (const side of ['berlin', 'paris']) rig.sql(side, 'create table deals (id integer primary key, sold integer, stage text)');
  rig.sql('berlin', "insert into deals values (1, 100, 'new')");
  rig.ctl(['config', 'apply', '-f', '-', '--yes'], { input: `synod: 1
syncs:
  deals:
    between: [berlin, paris]
    tables: [{ table: deals, conflicts: { fields: { sold: { merge: add-deltas }, stage: queue } } }]
` });
  await until('both have the row', () => both() === '100|new,100|new');
  await pause(rig, 'deals');
  rig.sql('berlin', "update deals set sold = sold + 1, stage = 'won'");
  rig.sql('paris', "update deals set sold = sold + 10, stage = 'lost'");
  rig.ctl(['sync', 'resume', 'deals', '--yes']);
  const page = await rig.visit({ at: 'conflicts?state=open' });

  await sees(page, '.detail td', /^111 both: add-deltas/);
  await sees(page, '.detail .note', 'all sides keep the merged row');
  assert.deepEqual((await page.locator('.detail tbody th').allTextContents()).sort(), ['id', '≠stage', '✓sold']);
  await button(page, 'Use paris').click();
  rig.sql('berlin', "update deals set stage = 'signed'");
  await until('both have that', () => both() === '111|signed,111|signed');
  await confirmButton(page).click();
  await button(page, / anyway$/).waitFor();
  assert.equal(both(), '111|signed,111|signed');
  await runIt(page);
  await until('both have it', () => both() === '111|lost,111|lost');

  // Only one field is open, even if the provisional row is exactly berlin's version.
  await pause(rig, 'deals');
  rig.sql('berlin', "update deals set sold = sold + 1, stage = 'won'");
  rig.sql('paris', "update deals set stage = 'void'");
  rig.ctl(['sync', 'resume', 'deals', '--yes']);
  const { id } = await until('they conflict', () => rig.ctl(['conflict', 'list', 'deals', '--open']).result[0]);
  await go(page, `conflicts?id=${id}`);
  await button(page, `Use paris: conflict ${id}`).click();
  assert.deepEqual((await page.locator('.detail tbody th').allTextContents()).sort(), ['id', '≠stage', '✓sold']);
  await sees(page, '.decision', 'The other fields keep their values');
  await runIt(page);
  await until('only the open field has changed', () => both() === '112|void,112|void');
});

step('a replica that was edited by hand differs, until it is equal again', async rig => {
  const page = await rig.visit({ role: null });

  rig.sql('reports', "insert into people (id, name) values (99, 'Eve')");
  assert.equal(rig.attempt(['reconcile', 'run', 'people']).summary.differing, 1);
  await sees(page, '#verification li:first-child', /differs/);
  await sees(page, '#verification', /people · verified \d\d:\d\d.*differsRows: 1 extra/);
  await assertLooks(page);
  await rig.shoot(page, 'differs');

  rig.sql('reports', 'delete from people where id = 99');
  rig.ctl(['reconcile', 'run', 'people']);
  await sees(page, '#verification', /people · verified [\d:]+equal/);
});

step('a node dies under its page, a fail-over is told, and no leader', async rig => {
  const { tasks } = rig.ctl(['status']).summary;
  const dying = tasks.find(task => task.name === 'berlin/capture').node;
  const [staying, third] = ['n1', 'n2', 'n3'].filter(node => node !== dying);
  const page = await rig.visit({ node: dying });
  const other = await rig.visit({ node: staying });
  await sees(page, 'header', 'live');

  await rig.kill(dying);
  rig.sql('berlin', "update items set qty = 4 where sku = 'C-3'");
  await sees(page, '[role=alert]', new RegExp(`${dying} is not responding.*data shown is from \\d\\d:\\d\\d:\\d\\d`));
  await sees(page, '#syncs', /as of \d\d.*stock/);
  assert.match(await page.title(), /^Unknown/);
  await assertLooks(page);
  await rig.shoot(page, 'dead');
  await sees(other, '#failovers li', new RegExp(`${dying} failed.*detect \\d.*assign \\d.*first change \\d`));
  // The whole is that of the outage, however long nobody wrote.
  const [whole, ...phases] = await other.locator('#failovers li').first().evaluate(
    li => [...li.querySelectorAll('.line > b, .phases span')].map(part => part.textContent));
  const ms = text => text.match(/[\d.]+/)[0] * (text.endsWith(' ms') ? 1 : 1000);
  assert.doesNotMatch(phases.join(), /first change/);
  assert.ok(Math.abs(phases.reduce((sum, phase) => sum + ms(phase), 0) / ms(whole) - 1) < 0.15, `${whole}: ${phases}`);
  await sees(other, `.node:has(h3:text-is("${dying}"))`, 'unreachable');
  await sees(other, '#health .tile', '0 failures tolerated');
  await sees(other, '#nodes', 'Replication can stop if one more node fails');

  await rig.kill(third);
  await sees(other, 'header', 'no leader');
  await sees(other, '#health', /Critical.*quorum lost.*systemctl start synodd/);
  await sees(other, '#syncs li', /stock.*not replicating.*unknown lag.*the cluster has no leader/);
  await sees(other, '#health', /4 syncs not replicating.*0 of 4 syncs healthy/);
  await assertLooks(other);
  await rig.shoot(other, 'critical');
  await go(other, 'nodes');
  await sees(other, '#nodes', 'berlin/capture');
  assert.doesNotMatch(await other.locator('#nodes').textContent(), /running|starting/);

  await rig.untilWhole();
  await sees(page, 'header', /live.*Your token has expired/);
  await page.goto(rig.link(dying, 'admin'));
  await button(page, 'Pause: stock').waitFor();
  assert.equal(await page.getByRole('alert').textContent(), '');
});
