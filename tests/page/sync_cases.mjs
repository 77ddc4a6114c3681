// The console's shell and the page of a sync. Each case has syncs of its own.
import assert from 'node:assert/strict';
import { button, runIt, sees, shownCommand } from './hands.mjs';
import { assertLooks } from './looks.mjs';
import { pageTest, until } from './rig.mjs';
import { TAGS, syncOf } from './shop.mjs';

const N_TABLES = 250;
const N_ROWS = 50000;
const ODD = '<b>a & b?#';

function define(rig, connections, syncs) {
  const lines = connections.map(name => `  ${name}: { type: sqlite, path: ${rig.file(`${name}.db`)} }\n`);
  rig.ctl(['config', 'apply', '-f', '-', '--yes', '--timeout', '2m'], { input: `synod: 1\nconnections:\n${lines.join('')}syncs:\n  ${syncs}\n` });
}

const link = (page, name) => page.getByRole('link', { name, exact: true });
const tab = (page, name) => page.getByRole('navigation', { name: 'Parts of the sync' }).getByRole('link', { name });
const focused = page => page.evaluate(() => document.activeElement.ariaLabel ?? (document.activeElement.id || document.activeElement.textContent));

pageTest('the shell works by keyboard, and keeps the theme and the address', async rig => {
  const page = await rig.visit({ role: null, colorScheme: 'light' });
  const ground = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
  await sees(page, '#nodes .zone', /Zone a.*n1/);
  const light = await ground();
  await page.emulateMedia({ colorScheme: 'dark' });
  const dark = await ground();
  assert.notEqual(dark, light);

  await page.keyboard.press('Tab');
  assert.equal(await focused(page), 'Skip to content');
  for (const key of ['Tab', 'Tab', 'Tab', 'Tab']) await page.keyboard.press(key);
  assert.equal(await page.evaluate(() => getComputedStyle(document.activeElement).outlineStyle), 'solid');
  await page.keyboard.press('Enter');
  await sees(page, '.node', /n1.*node certificate/);
  assert.equal(await focused(page), 'main');
  await button(page, 'Light theme').press('Space');
  assert.equal(await ground(), light);

  await page.reload();
  await sees(page, 'h1', 'Nodes');
  assert.equal(await ground(), light);
  await button(page, 'System theme').click();
  assert.equal(await ground(), dark);
  await page.goBack();
  await sees(page, 'h1', 'Overview');
  await page.goto(`${rig.urls.n1}#/nowhere`);
  await sees(page, 'main', 'There is no page at this address');
  await page.goto(`${rig.urls.n1}#/syncs/${encodeURIComponent(TAGS)}`);
  await sees(page, 'main', `Sync ${TAGS} does not exist`);
  assert.equal(await page.locator(':is(main, header) img').count(), 0);
});

pageTest('a sync shows its topology, and its lag and throughput over time', async rig => {
  const sides = ['oslo', 'rome', 'lima'];
  for (const side of sides) rig.sql(side, 'create table parts (id integer primary key, qty integer)');
  define(rig, sides, 'mesh: { between: [oslo, rome, lima], tables: [parts] }');
  await until('it runs', () => syncOf(rig, 'mesh').state === 'running');
  const page = await rig.visit({ role: 'operator' });
  await link(page, 'Syncs').click();
  await page.getByRole('searchbox').waitFor();
  await page.keyboard.press('/');
  await page.keyboard.type('rome');
  assert.deepEqual(await page.locator('.sync .name b').allTextContents(), ['mesh']);
  await link(page, 'mesh').click();

  await until('each task is drawn with its node', async () => {
    const branches = await page.locator('.branch').allTextContents();
    return rig.ctl(['sync', 'show', 'mesh']).result.every(({ connection, kind, node }) =>
      branches.some(text => text.includes(`Source and target ${connection} sqlite`) && text.includes(`${kind} on ${node}`)));
  });
  const busy = await until('the history has changes', () => {
    rig.sql('oslo', 'insert into parts (qty) select 1 from generate_series(1, 20)');
    return rig.ctl(['sync', 'stats', 'mesh'], { nodes: ['n1'] }).result.find(row => row.changes_per_s > 0 && row.lag_s > 0);
  });
  assert.ok(Math.abs(Date.parse(busy.time) - Date.now()) < 60000, busy.time);
  await sees(page, '.chart', /Throughput.*peak [1-9]/);
  await sees(page, '.plot .y', /\d (ms|s)$/);
  await sees(page, '.plot .x', /^\d\d:\d\d$/);
  await page.getByRole('img', { name: /^Lag, peak/ }).press('ArrowLeft');
  await sees(page, '.chart:last-child .reading', /\d\d:\d\d:\d\d [\d,.]+\/s/);
  await assertLooks(page);
  await rig.shoot(page, 'sync');

  await button(page, '24h').click();
  await page.reload();
  await sees(page, '.chart', 'highest per 2 min');
  await button(page, 'Pause: mesh').click();
  await runIt(page);
  await sees(page, '.lane.apply', 'paused');
  await button(page, 'Resume: mesh').click();
  await runIt(page);
  await sees(page, '#sync .pill', 'running');

  for (const node of ['n2', 'n3']) await rig.kill(node);
  await sees(page, '.topology', 'no leader');
  await until('no task seems to run', async () => await page.locator('.lane.good').count() === 0);
  await button(page, /^5m/).click();
  await sees(page, '#history', 'The lag was unknown in the shaded intervals');
  await rig.shoot(page, 'sync-down');
  await tab(page, 'Initial load').click();
  await sees(page, '#load tbody tr', 'partsunknown');
});

pageTest('a migration is followed from shadow mode to the last flag', async rig => {
  const table = 'create table bills (id integer primary key, total integer); create table notes (id integer primary key, text text);';
  for (const side of ['till', 'dwh']) rig.sql(side, table);
  rig.sql('till', "insert into bills select value, 10 from generate_series(1, 20); insert into notes values (1, 'a')");
  rig.sql('dwh', "insert into bills select value, 10 + (value = 20) from generate_series(1, 20); insert into notes values (1, 'a')");
  const apply = more => define(rig, ['till', 'dwh'], `nightly: { from: till, to: dwh, tables: [bills, notes], ${more} }`);
  apply('mode: shadow');
  const page = await rig.visit({ at: 'syncs/nightly/migration' });

  await sees(page, '.steps [aria-current]', 'Shadow');
  await sees(page, '#mode', 'nothing is written');
  await sees(page, '#dry-run tbody tr', 'billsdwh20');
  await until('it is loaded', () => syncOf(rig, 'nightly').state === 'running');
  const loadedAt = Date.now();
  await page.getByLabel('The job read the source at').fill('teatime');
  await button(page, 'Compare').click();
  await sees(page, '#report', /failed.*teatime/);
  // The report widens the time by a second, and the log must reach back that far.
  await until('the log is old enough', () => Date.now() > loadedAt + 3000);
  await page.getByLabel('The job read the source at').fill(new Date().toISOString().replace(/\.\d+/, ''));
  await button(page, 'Compare').click();
  await sees(page, '#report', /1 row differs.*id=20changed/);
  await assertLooks(page);
  await rig.shoot(page, 'shadow');

  apply('flags: { bills: off }');
  await sees(page, '.steps [aria-current]', 'Cut-over');
  await sees(page, '#flags tbody tr', /^billsoff0%/);
  await page.getByRole('combobox', { name: 'Flag' }).selectOption('on');
  await button(page, 'Set flag').click();
  assert.match(await shownCommand(page), /^synodctl flag set nightly bills on/);
  await rig.shoot(page, 'flags');
  await runIt(page);
  await until('the row is corrected', () => rig.sql('dwh', 'select total from bills where id = 20') === '10');
  await sees(page, '.steps [aria-current]', 'Live');

  apply('batch_every: 24h, schema: pause');
  await sees(page, '#batches', /Every 24 h.*next at/);
  rig.sql('till', 'insert into bills values (21, 5)');
  await until('it is captured', () => rig.ctl(['log', 'rows']).result.some(row => row.key === 'id=21' && row.table === 'bills'));
  await button(page, 'Write batch now').click();
  await runIt(page);
  await until('the batch is written', () => rig.sql('dwh', 'select count(*) from bills') === '21');
  rig.sql('till', "alter table notes add column author text; update notes set author = 'ada'");
  await sees(page, '#schema code', /add column "?author/i);
  await button(page, 'Approve').click();
  await runIt(page);
  await sees(page, '#schema', 'No pending schema changes');
});

pageTest('250 tables are loaded, searched and verified', async rig => {
  const names = [ODD, ...Array.from({ length: N_TABLES - 1 }, (_, i) => `t${i}`)];
  const tables = `begin; ${names.map(name => `create table "${name}" (id integer primary key, v text);`).join('')} commit;`;
  for (const side of ['erp', 'mart']) rig.sql(side, tables);
  rig.sql('erp', `insert into "${ODD}" select value, 'x' from generate_series(1, ${N_ROWS});
    insert into t248 select value, 'a' from generate_series(1, 9);`);
  // One row at a time, the first table takes minutes.
  define(rig, ['erp', 'mart'], `wide: { from: erp, to: mart, tables: ${JSON.stringify(names)}, initial: { chunk: 1 }, reconcile: off }`);
  const owner = await until('it loads', () => rig.ctl(['sync', 'show', 'wide']).result.find(task => task.loaded > 0)?.node);
  const node = ['n1', 'n2'].find(name => name !== owner);
  const page = await rig.visit({ node, at: 'syncs/wide/load' });

  await sees(page, '#load .source', /Loading from erp [\d,]+ of about [\d,]+ rows/);
  await sees(page, '#load tbody tr', new RegExp(`a & b.*loading\\d+%`));
  await sees(page, '#load .head', `0 of ${N_TABLES} tables done`);
  await assertLooks(page);
  await rig.shoot(page, 'load');
  rig.sql('erp', `delete from "${ODD}" where id > 10`);
  await sees(page, '#load .head', `${N_TABLES} of ${N_TABLES} tables done`);
  await until('all rows are there', () => rig.sql('mart', `select count(*) from t248; select count(*) from "${ODD}"`) === '9\n10');

  await tab(page, 'Tables').click();
  await sees(page, '.pager', `1–50 of ${N_TABLES}`);
  await button(page, 'Next').click();
  await sees(page, '.pager', '51–100');
  await page.getByRole('searchbox').fill('T24');
  assert.equal(await page.locator('#tables tbody tr').count(), 10);
  await page.getByRole('searchbox').fill('&');
  await button(page, ODD).press('Enter');
  await page.reload();
  await sees(page, '#table', /erp.*mart.*id.*key/);
  assert.equal(await page.locator('#table h2').textContent(), ODD);
  await button(page, `Pause: table ${ODD}`).click();
  await runIt(page);
  await sees(page, '#tables tbody tr', 'paused');
  await page.getByRole('searchbox').fill('');
  await assertLooks(page);
  await rig.shoot(page, 'tables');
  await button(page, `Resume: table ${ODD}`).click();
  await runIt(page);
  await until('it is resynchronized', () => syncOf(rig, 'wide').state === 'running');

  // An edit of one of the last rows written would be repaired before the verification.
  rig.sql('mart', `update t248 set v = '${TAGS.replaceAll("'", "''")}' where id = 4`);
  await page.getByRole('searchbox').fill('t248');
  await button(page, 't248').click();
  await button(page, 'Verify: table t248').click();
  await runIt(page, /^(started|differs)/);
  await tab(page, 'Verification').click();
  await sees(page, '#verify tbody tr:first-child', /^t248differs/);
  await button(page, 'Show rows').click();
  await sees(page, '#differences td', 'onerror=alert(1)');
  assert.equal(await page.locator('main img').count(), 0);
  await assertLooks(page);
  await rig.shoot(page, 'verify');
  await button(page, 'Verify now').click();
  await runIt(page, /^(started|differs)/);
  await sees(page, '#verify .head', new RegExp(`[1-9]\\d* of ${N_TABLES} tables verified without differences`));
});
