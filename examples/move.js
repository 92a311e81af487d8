// Copies each conversation from Postgres to the store when it is first used. See
// docs/import-export.md, "Move a running product".
import { createClient } from '@fastpaca/fastpaca'

const store = createClient()

export async function moveChat(pool, id) {
  const db = await pool.connect()
  db.on('error', console.error) // a lost connection also fails the next query
  try {
    await db.query('BEGIN')
    const { rows: [old] } = await db.query('SELECT * FROM chats WHERE id::text = $1 AND NOT moved FOR UPDATE', [id])
    if (old) await copyChat(db, old)
    await db.query('COMMIT')
  } catch (error) {
    await db.query('ROLLBACK')
    throw error
  } finally {
    db.off('error', console.error)
    db.release()
  }
}

async function copyChat(db, old) {
  const client = old.user_id === null ? store : store.forOwner({ user: old.user_id.toString() }) // a guest's chat has no owner
  const chat = await client.getOrCreate(String(old.id))
  // Read the versions before the messages, so that a copy that has lost its lock can overwrite nothing.
  const info = await chat.info()
  const { rows } = await db.query('SELECT * FROM messages WHERE chat_id = $1 ORDER BY id', [old.id])
  await chat.updateMetadata({ title: old.title }, { ifMetadataVersion: info.metadata_version })
  let last = info
  if (info.last_seq > 0) last = await chat.rewrite(1, [], { ifVersion: last.version }) // clears a failed copy
  for (const row of rows) {
    const message = { id: String(row.id), role: row.role, content: row.content, metadata: row.metadata ?? {} }
    last = await chat.append(message, { ifVersion: last.version })
  }
  await db.query('UPDATE chats SET moved = true WHERE id = $1', [old.id])
}

export async function deleteChat(pool, id, user) {
  await pool.query('DELETE FROM chats WHERE id::text = $1 AND user_id = $2', [id, user]) // cascades to messages
  try {
    const chat = store.conversation(String(id))
    const info = await chat.info() // unlike get, this also finds a soft-deleted chat
    const owner = info.metadata?.user
    if (owner != null && String(owner) === String(user)) await chat.purge()
  } catch (error) {
    if (error.code !== 'context_not_found') throw error
  }
}
