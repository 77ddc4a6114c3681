// Set-up by looking: from two files to a sync that works.
import assert from 'node:assert/strict';
import fs from 'node:fs';
import { assertLooks } from './looks.mjs';
import { pageTest, until } from './rig.mjs';

const ODD = '-<b>a. b: #\'"שלום';
const ODD_SQL = `"${ODD.replaceAll('"', '""')}"`;

async function openSetup(rig, options) {
  const page = await rig.visit(options);
  await page.getByRole('link', { name: 'Set up' }).press('Enter');
  return page;
}

// Tab, until the focus is in it.
async function tabTo(page, target) {
  await target.waitFor();
  for (let n = 0; !await target.evaluate(node => node === document.activeElement); n++) {
    assert.ok(n < 60, `the keyboard does not reach ${target}`);
    await page.keyboard.press('Tab');
  }
}

async function typeAt(page, target, text) {
  await tabTo(page, target);
  await page.keyboard.type(text);
}

async function describe(page, legend, fields) {
  const side = page.getByRole('group', { name: legend });
  await side.waitFor();
  const which = side.getByRole('combobox', { name: 'connection' });
  if (await which.count()) {
    await tabTo(page, which);
    await page.keyboard.press('End');
  }
  for (const [name, text] of Object.entries(fields)) {
    await typeAt(page, side.locator('label', { has: page.getByText(name, { exact: true }) }).locator('input, select'), text);
  }
}

pageTest('a sync is made from nothing by keyboard, and works', async rig => {
  const tables = `CREATE TABLE ${ODD_SQL} (id integer PRIMARY KEY, "no" integer, "x=y.z" text);
    CREATE TABLE "null" (id integer PRIMARY KEY); CREATE TABLE keyless (v text);`;
  rig.sql('east', `${tables} INSERT INTO ${ODD_SQL} VALUES (1, 10, 'new'); INSERT INTO "null" VALUES (1);
    CREATE TABLE only (id integer PRIMARY KEY); INSERT INTO only VALUES (7);`);
  rig.sql('west', tables);
  const before = rig.ctl(['sync', 'list']).result.map(sync => sync.name);
  const page = await openSetup(rig);

  await describe(page, 'First database', { name: 'east', path: rig.file('east.db') });
  await describe(page, 'Second database', { name: 'west', path: rig.file('west.db') });
  await page.keyboard.press('Enter');
  await page.getByText('it has no primary key').waitFor();
  await typeAt(page, page.locator('summary', { hasText: ODD }), ' ');
  await typeAt(page, page.getByRole('combobox', { name: /^Rule for .*\.no$/ }), 'a c');
  await typeAt(page, page.getByRole('combobox', { name: 'x=y.z' }), 'a status t');
  await page.keyboard.press('ArrowDown');
  await typeAt(page, page.getByRole('textbox', { name: 'Values of' }), 'new, paid, shipped');
  await typeAt(page, page.getByRole('checkbox', { name: 'null null' }), ' ');
  await typeAt(page, page.getByRole('checkbox', { name: 'to be created' }), ' ');
  await typeAt(page, page.getByRole('textbox', { name: 'Name of the sync' }), 'compass\n');
  await tabTo(page, page.getByRole('button', { name: 'Apply this plan' }));
  await assertLooks(page);
  await rig.shoot(page, 'setup');
  const shown = await page.getByRole('group', { name: 'the definition' }).textContent();
  const typed = rig.ctl(['config', 'new', '--from', 'east', '--to', 'west', '--both-ways', '--sync', 'compass',
    ...['east', 'west'].flatMap(name => ['--set', `${name}.type=sqlite`, '--set', `${name}.path=${rig.file(`${name}.db`)}`]),
    '--rule', `${ODD}.no=counter`, '--rule', `${ODD}."x=y.z"=steps:new,paid,shipped`, '--', ODD, 'only']);
  await page.keyboard.press('Enter');
  await page.getByText('is now active as revision').waitFor();

  assert.equal(shown, typed.result[0].text);
  assert.equal(rig.ctl(['config', 'export']).result[0].text, shown);
  assert.deepEqual(rig.ctl(['sync', 'list']).result.map(sync => sync.name).sort(), [...before, 'compass'].sort());
  const rowOf = side => rig.sql(side, `SELECT * FROM ${ODD_SQL}`);
  await until('the rows are there', () => rowOf('west') === '1|10|new' && rig.sql('west', 'SELECT id FROM only') === '7');
  assert.equal(rig.sql('west', 'SELECT count(*) FROM "null"'), '0');
  rig.ctl(['sync', 'pause', 'compass', '--yes']);
  rig.sql('east', `UPDATE ${ODD_SQL} SET "no" = "no" - 3, "x=y.z" = 'shipped'`);
  rig.sql('west', `UPDATE ${ODD_SQL} SET "no" = "no" - 2, "x=y.z" = 'paid'`);
  rig.ctl(['sync', 'resume', 'compass']);
  await until('the rules have decided', () => ['east', 'west'].every(side => rowOf(side) === '1|5|shipped'));
});

pageTest('between two full databases nothing is applied before somebody says whose rows count', async rig => {
  for (const side of ['left', 'right']) rig.sql(side, `CREATE TABLE t (k text PRIMARY KEY, v text); INSERT INTO t VALUES ('A', '${side}')`);
  const page = await openSetup(rig);
  await describe(page, 'First database', { name: 'left', path: rig.file('left.db') });
  await describe(page, 'Second database', { name: 'right', path: rig.file('right.db') });
  await page.keyboard.press('Enter');
  const [show, apply] = ['Show the plan', 'Apply this plan'].map(name => page.getByRole('button', { name }));

  await show.click();
  await page.getByText('one row replaces the other').waitFor();
  assert.equal(await apply.count(), 0);
  const whose = page.getByRole('combobox', { name: 'Which side wins' });
  await whose.selectOption('left as authority; the rows of right go to the repair journal');
  await show.click();
  await page.getByText(/row of left wins.*not recorded as conflicts/).waitFor();
  await page.getByText(/rows? in right will be overwritten to match left/).waitFor();
  assert.equal(await apply.getAttribute('class'), 'grave');
  await whose.selectOption('right; the rows of left are kept in the conflict journal');
  await show.click();
  await page.getByText(/row of right wins.*--kind initial/).waitFor();
  await assertLooks(page);
  await rig.shoot(page, 'setup-first');
  await apply.click();

  await until('the chosen row is there', () => rig.sql('left', 'SELECT v FROM t') === 'right');
});

pageTest('a password goes into a secret of its own, and nowhere else', async rig => {
  rig.sql('vault', 'CREATE TABLE t (id integer PRIMARY KEY)');
  rig.ctl(['secret', 'set', 'bank'], { input: 'of somebody else' });
  const page = await openSetup(rig);

  await describe(page, 'First database',
    { name: 'bank', path: 'postgres://u%40x:hush%2Fhush@localhost:6432/d?sslmode=require' });
  await page.keyboard.press('Tab');
  const fields = page.getByRole('group', { name: 'First database' }).locator('.fields :is(input, select)');
  assert.deepEqual(await fields.evaluateAll(all => all.map(field => field.value)),
    ['bank', 'postgresql', 'localhost', '6432', 'd', 'u@x', 'hush/hush', '', 'sslmode=require']);
  await page.getByRole('textbox', { name: 'parameters' }).fill('');
  // No server has its socket in that folder.
  await page.getByRole('textbox', { name: 'host or URL' }).fill(rig.folder);
  await describe(page, 'Second database', { name: 'vault', path: rig.file('vault.db') });
  await page.keyboard.press('Enter');
  await page.getByText('connection bank:').waitFor();

  const password = page.locator('input[type=password]');
  assert.equal(await password.inputValue(), '');
  assert.equal(await password.getAttribute('placeholder'), 'secret://bank-2');
  const trail = JSON.stringify(rig.ctl(['audit', 'list']));
  assert.match(trail, /bank-2/);
  assert.doesNotMatch(trail + await page.content(), /hush/);
});

pageTest('many tables become a sync beside one that is down', async rig => {
  const tables = Array.from({ length: 102 }, (_, i) => `CREATE TABLE t${i} (id text PRIMARY KEY NOT NULL);`).join('');
  for (const name of ['north', 'south']) rig.sql(name, `BEGIN; ${tables} COMMIT`);
  for (const name of ['here', 'gone']) rig.sql(name, 'CREATE TABLE t (id integer PRIMARY KEY)');
  const sqlite = name => `${name}: { type: sqlite, path: "${rig.file(`${name}.db`)}" }`;
  rig.ctl(['config', 'apply', '-f', '-'], { input:
    `synod: 1\nconnections: { ${sqlite('here')}, ${sqlite('gone')} }\nsyncs: { down: { from: here, to: gone, tables: [t] } }` });
  fs.renameSync(rig.file('gone.db'), rig.file('away.db'));
  const page = await openSetup(rig);

  await describe(page, 'First database', { name: 'north', path: rig.file('north.db') });
  await describe(page, 'Second database', { name: 'south', path: rig.file('south.db') });
  await page.keyboard.press('Enter');
  await page.locator('#setup-tables input').first().uncheck();
  await page.locator('#setup-plan button').click();

  await page.locator('#setup-plan p', { hasText: /only the new sync.*connection gone/ }).waitFor();
  await page.getByText('north <-> south, 101 tables').waitFor();
  await page.getByText('Setup script for north (optional)').click();
  await page.getByText('PRAGMA journal_mode=WAL;').waitFor();
  await page.locator('button', { hasText: 'Apply this plan' }).waitFor();
  fs.renameSync(rig.file('away.db'), rig.file('gone.db'));
});

pageTest('who is no admin is told what setting up needs', async rig => {
  const page = await openSetup(rig, { role: null });

  await page.getByText('Creating a sync requires the admin role').waitFor();
});
