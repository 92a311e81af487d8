// Runs the recipe "Move a running product" of the manual in $DOCS on a real Postgres.
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { after, test } from 'node:test';
import pg from 'pg';
import { Page, backEnd, client, gate, stored, until, words } from './rig.js';

process.env.FASTPACA_ADDR = process.env.FASTPACA_URL;
const manual = await readFile(`${process.env.DOCS}/import-export.md`, 'utf8');
const recipe = manual.slice(manual.indexOf('## Move a running product'));
await writeFile(new URL('move.mjs', import.meta.url), await readFile(`${process.env.DOCS}/../examples/move.js`));
const { moveChat, deleteChat } = await import('./move.mjs');
const lock = /`(SELECT moved .*?)`/.exec(recipe)[1];

const pool = new pg.Pool({ connectionString: process.env.OLD_DATABASE });
after(() => pool.end());
await pool.query(`CREATE TABLE chats (id serial PRIMARY KEY, user_id int, title text);
  CREATE TABLE messages (id serial, chat_id int REFERENCES chats ON DELETE CASCADE, role text, content text, metadata jsonb)`);
for (const statement of /```sql\n(.*?)\n```/s.exec(recipe)[1].split('\n')) await pool.query(statement);

const owner = { user: 7 };
const open = id => client.get(String(id), owner);
const texts = id => stored(String(id));
const missing = { code: 'context_not_found' };

/** The write of an old back end after step 1. Returns whether it was accepted. */
async function oldWrite(id, text, role = 'user') {
  const db = await pool.connect();
  await db.query('BEGIN');
  const { rows: [{ moved }] } = await db.query(lock, [id]);
  if (!moved) await db.query('INSERT INTO messages (chat_id, role, content) VALUES ($1, $2, $3)', [id, role, text]);
  await db.query('COMMIT');
  db.release();
  return !moved;
}

async function oldChat(messages, title = null) {
  const { rows: [{ id }] } = await pool.query('INSERT INTO chats (user_id, title) VALUES (7, $1) RETURNING id', [title]);
  for (const [n, text] of messages.entries()) await oldWrite(id, text, n % 2 ? 'assistant' : 'user');
  return id;
}

/** Starts a copy, and holds it once it has read the old messages. */
async function heldCopy(id) {
  const [read, resume] = [gate(), gate()];
  const db = await pool.connect();
  const query = async (sql, values) => {
    const result = await db.query(sql, values);
    if (sql.includes('FROM messages')) {
      read.open();
      await resume.opened;
    }
    return result;
  };
  const connection = { query, release: db.release, on: db.on.bind(db), off: db.off.bind(db) };
  const copy = moveChat({ connect: () => connection }, id);
  await Promise.race([read.opened, copy]);
  const finish = () => {
    resume.open();
    return copy;
  };
  return { finish, pid: db.processID };
}

const waiters = count => until(async () => (await pool.query('SELECT 1 FROM pg_locks WHERE NOT granted')).rowCount === count);

test('a moved chat continues, and a purged one stays purged', async () => {
  await moveChat(pool, 'new');
  await assert.rejects(open('new'), missing);
  const id = await oldChat(['No nuts, please.', 'Noted.'], 'Dinner');
  await Promise.all([moveChat(pool, id), moveChat(pool, String(id))]);
  const { handle, calls } = backEnd(() => words('Sorbet.'), { owner });
  await new Page(String(id), handle).sendMessage({ text: 'Which dessert?' });
  assert.match(JSON.stringify(calls), /No nuts.*Noted.*Which dessert/);
  const chat = await open(id);
  assert.equal((await chat.info()).metadata.title, 'Dinner');
  await chat.purgeMessage(1);
  await moveChat(pool, id);
  assert.deepEqual(await texts(id), ['Noted.', 'Which dessert?', 'Sorbet.']);
  await chat.purge();
  await moveChat(pool, id);
  await assert.rejects(open(id), missing);
});

test('guests share no owner, so recall quotes none to another', async () => {
  const ids = [await oldChat(['My locker code is 4711.', 'Noted.']), await oldChat(['What is my locker code?'])];
  await pool.query('UPDATE chats SET user_id = NULL WHERE id = ANY($1)', [ids]);
  for (const id of ids) await moveChat(pool, id);
  const chat = client.conversation(String(ids[1]));
  assert.doesNotMatch(JSON.stringify(await chat.window({ recallTokens: 500, recallScope: 'user' })), /4711/);
  assert.deepEqual((await chat.info()).metadata, {});
});

test('an old writer and a second copy wait for the first', async () => {
  const id = await oldChat(['a', 'b', 'c']);
  const copy = await heldCopy(id);
  const late = oldWrite(id, 'late');
  const second = moveChat(pool, id);
  await waiters(2);
  await copy.finish();
  await (await open(id)).rewrite(3, [{ role: 'user', content: 'edited' }]);
  await second;
  assert.equal(await late, false);
  assert.deepEqual(await texts(id), ['a', 'b', 'edited']);
});

test('old and new back ends write at once, and no accepted turn is lost', async () => {
  for (let round = 0; round < 10; round++) {
    const id = await oldChat([]);
    const accepted = [];
    const oldBackEnd = async name => {
      for (let n = 0; n < 50 && await oldWrite(id, name + n); n++) accepted.push(name + n);
    };
    const newBackEnd = async content => {
      await until(() => accepted.length >= round);
      await moveChat(pool, id);
      await (await open(id)).append({ role: 'user', content });
      accepted.push(content);
    };
    await Promise.all([oldBackEnd('a'), oldBackEnd('b'), newBackEnd('c'), newBackEnd('d')]);
    assert.deepEqual((await texts(id)).toSorted(), accepted.toSorted());
  }
});

test('a copy that has lost its lock undoes no edit', async () => {
  const id = await oldChat(['a', 'b', 'c']);
  const copy = await heldCopy(id);
  await pool.query('SELECT pg_terminate_backend($1)', [copy.pid]);
  await moveChat(pool, id);
  await (await open(id)).rewrite(2);
  await assert.rejects(copy.finish());
  assert.deepEqual(await texts(id), ['a']);
});

test('a chat that cannot be copied can be repaired or deleted', async () => {
  const messages = ['a', 'x'.repeat(17 << 20)];
  const [repaired, deleted] = [await oldChat(messages), await oldChat(messages)];
  for (const id of [repaired, repaired, deleted]) await assert.rejects(moveChat(pool, id), { status: 413 });
  await pool.query('UPDATE messages SET content = upper(left(content, 1)) WHERE chat_id = $1', [repaired]);
  await moveChat(pool, repaired);
  await deleteChat(pool, repaired, 8);
  assert.deepEqual(await texts(repaired), ['A', 'X']);

  await deleteChat(pool, deleted, 7);
  await moveChat(pool, deleted);
  await assert.rejects(open(deleted), missing);
});

test('a deletion also erases a chat that is in the trash', async () => {
  const id = await oldChat(['a']);
  await moveChat(pool, id);
  const chat = await open(id);
  await chat.delete();
  await deleteChat(pool, id, 7);
  await assert.rejects(chat.info(), missing);
});

test('a deletion during a copy leaves nothing', async () => {
  const id = await oldChat(['a']);
  const copy = await heldCopy(id);
  const deletion = deleteChat(pool, id, 7);
  await waiters(1);
  await Promise.all([copy.finish(), deletion]);
  await assert.rejects(open(id), missing);
});
