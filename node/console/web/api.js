// The HTTP API of the node that served this page.

const VIEW_WAIT_MS = 15000;
const RUN_WAIT_MS = 300000;
const STREAM_WAIT_MS = 3600000;
const RUN_SLOW_MS = 6000; // longer than a replay waits
const EXITS = { ok: 0, usage: 2, invalid: 2, limit: 2, changed: 4, unhealthy: 5, different: 6, pending: 7 };
const UNKNOWN = 'The node did not respond. The command may or may not have run: check before you retry.';

// Takes the token of a link (#token=T or #/ROUTE?token=T) out of the address, where history would keep it.
export function takeToken() {
  const [, route = '', query] = location.hash.match(/^#?(?:(\/[^?]*)\??)?(.*)$/s);
  const rest = new URLSearchParams(query);
  const token = rest.get('token');
  if (!token) return;
  sessionStorage.setItem('token', token);
  rest.delete('token');
  history.replaceState(null, '', location.pathname + (route && `#${route}${rest.size ? `?${rest}` : ''}`));
}

// Whole numbers that a double would round come as strings of their digits.
export function parse(json) {
  const quote = word => /^-?\d+$/.test(word) && !Number.isSafeInteger(+word) ? `"${word}"` : word;
  return JSON.parse(json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g, quote));
}

function send(path, { method = 'GET', body, waitMs, accept, token = sessionStorage.getItem('token') }) {
  // The browser would log a command's own failure as an error.
  const headers = { 'X-Synod': '1', Prefer: 'status-in-body' };
  if (token) headers.Authorization = `Bearer ${token}`;
  if (accept) headers.Accept = accept;
  if (body) headers['Content-Type'] = 'application/json';
  return fetch(path, { method, headers, body, cache: 'no-store', signal: AbortSignal.timeout(waitMs) });
}

// The JSON of a response. An error page of a proxy becomes a problem.
async function bodyOf(response) {
  const text = await response.text();
  if (response.headers.get('Content-Type')?.includes('json')) return parse(text);
  return { status: response.status, code: 'network', detail: `${response.status} ${response.statusText}` };
}

// Throws an Error; it has a status if the node answered, and hasLostToken if the
// token has ended. That one is dropped, unless another has come meanwhile.
async function read(path) {
  const token = sessionStorage.getItem('token');
  const response = await send(path, { waitMs: VIEW_WAIT_MS });
  const body = await bodyOf(response);
  if (!body.detail) return body;
  const hasLostToken = response.status === 401 && token !== null;
  if (hasLostToken && token === sessionStorage.getItem('token')) sessionStorage.removeItem('token');
  throw Object.assign(new Error(body.detail), { status: response.status, hasLostToken });
}

// Uses the token from now on, or throws the reason why the node does not accept it.
export async function useToken(token) {
  if (!/^[!-~]+$/.test(token)) throw new Error('this is not a token; check that it was copied correctly');
  const { detail } = await bodyOf(await send('api/v1/overview', { waitMs: VIEW_WAIT_MS, token }));
  if (detail) throw new Error(detail);
  sessionStorage.setItem('token', token);
}

let operations = null; // by name: {method, path, role, arguments, command}

async function readOperations() {
  operations ??= (await read('api/v1')).operations;
}

async function readView() {
  return (await Promise.all([read('api/v1/overview'), readOperations()]))[0];
}

// This runs first: a view is on its way while the other modules load.
takeToken();
const early = [readView()];
early[0].catch(() => {}); // view() throws it

// {session, blocks, curves}, or it throws.
export function view() {
  return early.pop() ?? readView();
}

const given = parameters => Object.fromEntries(Object.entries(parameters)
  .filter(([, value]) => ![undefined, null, '', false].includes(value)));

async function request(operation, parameters, accept) {
  const waitMs = accept ? STREAM_WAIT_MS : RUN_WAIT_MS;
  await readOperations();
  const { method, path } = operations[operation];
  const rest = given(parameters);
  const url = path.slice(1).replace(/\{(\w+)\}/g, (_, name) => {
    const value = rest[name] ?? '';
    delete rest[name];
    return encodeURIComponent(value);
  });
  if (method === 'POST' || method === 'PUT') return send(url, { method, body: JSON.stringify(rest), waitMs, accept });
  const query = new URLSearchParams(Object.entries(rest).flatMap(([name, value]) => [value].flat().map(item => [name, item])));
  return send(query.size ? `${url}?${query}` : url, { method, waitMs, accept });
}

function resultOf(body) {
  const { result = [], summary = {}, notes = [], outcome } = body;
  const error = !outcome ? { code: body.code, text: body.detail, hint: body.hint }
    : outcome === 'pending' ? { code: outcome, text: notes.at(-1) } : null;
  return {
    exit: EXITS[outcome ?? body.code] ?? 1,
    status: body.status ?? (error ? 202 : 200),
    out: { ...body, ok: !error, result, summary, notes, error },
    err: [...notes, body.detail].filter(Boolean).join('\n'),
  };
}

// Resolves when this tab is no longer applying a definition.
export let applied = null;

// Runs an operation, such as 'conflict.list', and gives {exit, status, out, err}. It never
// throws: without a response, exit is -1 and err says so.
export async function call(operation, parameters = {}) {
  try {
    const body = request(operation, parameters).then(bodyOf);
    if (operation === 'config.apply') applied = Promise.allSettled([applied, body]);
    return resultOf(await body);
  } catch {
    return { exit: -1, out: null, err: UNKNOWN };
  }
}

// The node splits a database URL: {type, options, ignored}, or {problem}. It never throws.
export async function parseUrl(parameters) {
  try {
    const body = await bodyOf(await send('api/url', { method: 'POST', body: JSON.stringify(parameters), waitMs: VIEW_WAIT_MS }));
    return body.options ? body : { problem: body.problem ?? body.err ?? body.detail };
  } catch {
    return { problem: 'the node did not respond; paste the URL again' };
  }
}

// All rows of an operation that can stream them. It throws if they are incomplete.
export async function allRows(operation, parameters) {
  const type = 'application/x-ndjson';
  const response = await request(operation, parameters, type);
  if (!response.headers.get('Content-Type')?.includes(type)) throw new Error((await bodyOf(response)).detail);
  const rows = (await response.text()).split('\n').filter(Boolean).map(parse);
  if (rows.at(-1)?.error) throw new Error(rows.at(-1).error.detail);
  return rows;
}

// As call; the element status tells when it takes long.
export async function change(status, operation, parameters) {
  const slow = setTimeout(() => status.replaceChildren(
    'The node has not responded yet. The command may still run, even if you close this.'), RUN_SLOW_MS);
  const result = await call(operation, parameters);
  clearTimeout(slow);
  return result;
}

// What went wrong, and the way out where one is known.
export function failure(result) {
  const error = result.out?.error;
  return error ? [error.text, error.hint].filter(Boolean).join(' → ') : result.err;
}

// Characters that cannot be seen, or that turn the text behind them around.
export const UNSEEN = /([\0-\x08\x0b-\x1f\x7f-\x9f\u061c\u200b\u200e\u200f\u2028-\u202e\u2066-\u2069])/;

function quoted(word) {
  if (/^[\w@%+:,./-][\w@%+=:,./-]*$/.test(word)) return word;
  if (!UNSEEN.test(word)) return `'${word.replaceAll("'", "'\\''")}'`;
  const byte = b => `\\x${b.toString(16).padStart(2, '0')}`;
  const escaped = c => UNSEEN.test(c) ? [...new TextEncoder().encode(c)].map(byte).join('') : c;
  return `$'${[...word.replace(/['\\]/g, '\\$&')].map(escaped).join('')}'`;
}

function wordsOf(operation, parameters) {
  const names = operations?.[operation]?.arguments ?? [];
  const { definition, confirm, ...rest } = given(parameters);
  if (operation === 'secret.set') delete rest.value;
  const args = names.flatMap(name => rest[name] ?? []);
  const flags = Object.entries(rest).filter(([name]) => !names.includes(name)).flatMap(([name, value]) => {
    const flag = name === 'count' ? '--limit' : `--${name.replaceAll('_', '-')}`;
    if (value === true) return flag;
    // The value of --wait is optional, so it must be attached.
    return [value].flat().flatMap(item => name === 'wait' ? `${flag}=${item}` : [flag, item]);
  });
  if (definition) flags.unshift('-f', 'FILE');
  if (confirm) flags.push('--yes');
  const hasDash = args.some(word => String(word).startsWith('-'));
  const command = operations?.[operation]?.command ?? operation;
  return [...command.split(/[. ]/), ...hasDash ? [...flags, '--', ...args] : [...args, ...flags]];
}

// The same as call(operation, parameters), to be typed into a shell. It also takes a list of words.
export function commandLine(operation, parameters = {}) {
  const words = Array.isArray(operation) ? operation : wordsOf(operation, parameters);
  return ['synodctl', ...words.map(word => quoted(String(word)))].join(' ');
}
