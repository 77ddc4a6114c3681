// A shop in trouble: two conflicts, dead letters, and a table that waits for approval.
import { until } from './rig.mjs';

export const TAGS = '<img src=x onerror=alert(1)> "it\'s" </td>';
export const HEBREW = 'שלום עולם';
export const TURNED = 'gnp.\u202eexe';
export const HUGE = '9007199254740993'; // 2^53 + 1
export const N_LETTERS = 30;

const literal = text => `'${text.replaceAll("'", "''")}'`;
const ITEMS = 'create table items (sku text primary key, name text, qty integer, price real, shelf text);';
const COPIED = `create table orders (id integer primary key, note text);
  create table people (id integer primary key, name text);`;

function define(rig) {
  rig.sql('berlin', `${ITEMS} ${COPIED} insert into people values (1, 'Ada');
    insert into items values ('A-1001', 'Anvil', 5, 19.99, 'north'), (${literal(HEBREW)}, 'Bell', 1, 2.5, 'east');`);
  rig.sql('paris', ITEMS);
  rig.sql('reports', COPIED);
  const connections = ['berlin', 'paris', 'reports'].map(name => `  ${name}: { type: sqlite, path: ${rig.file(`${name}.db`)} }`);
  rig.ctl(['config', 'apply', '-f', '-', '--yes'], {
    input: `synod: 1
connections:
${connections.join('\n')}
syncs:
  stock: { between: [berlin, paris], tables: [items], conflicts: { default: queue } }
  # A discarded letter is a difference, which the schedule would find at some point.
  orders: { from: berlin, to: reports, tables: [orders], reconcile: off }
  people: { from: berlin, to: reports, tables: [people], schema: pause }
`,
  });
  return until('the first rows are there', () => rig.sql('paris', 'select count(*) from items') === '2' &&
    rig.ctl(['sync', 'list']).result.every(sync => sync.state === 'running'));
}

export const syncOf = (rig, name) => rig.ctl(['sync', 'list']).result.find(sync => sync.name === name);

// What both sides write behind this meets as a conflict.
export async function pause(rig, sync) {
  rig.ctl(['sync', 'pause', sync, '--yes']);
  await until('nothing is written', () => rig.ctl(['sync', 'show', sync]).result
    .every(task => task.kind !== 'apply' || task.state === 'paused'));
}

export async function openShop(rig) {
  await define(rig);
  await pause(rig, 'stock');
  const change = (side, name, qty, price) => rig.sql(side,
    `update items set name = ${literal(name)}, qty = ${qty}, price = ${price} where sku = 'A-1001';
     update items set qty = ${side.length} where sku = ${literal(HEBREW)};`);
  change('berlin', TAGS, HUGE, 1234567.891);
  change('paris', `${HEBREW} 12 ${TURNED}`, 9, 0.1);
  rig.sql('reports', "create trigger closed before insert on orders begin select raise(abort, 'the books are closed'); end;");
  rig.sql('berlin', `insert into orders select value, ${literal(TAGS)} from generate_series(1, ${N_LETTERS});`);
  rig.ctl(['sync', 'resume', 'stock']);
  await until('conflicts and letters are there', () =>
    syncOf(rig, 'stock').conflicts_open === 2 && syncOf(rig, 'orders').letters === N_LETTERS);
  rig.sql('berlin', "insert into items select 'B-' || value, 'Bolt', value, 0.25, 'south' from generate_series(1, 7);");
  rig.sql('berlin', "alter table people add column mail text; update people set mail = 'ada@example.org';");
  await until('the table waits', () => rig.ctl(['schema', 'pending']).result.length === 1);
}
