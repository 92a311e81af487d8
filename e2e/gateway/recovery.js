// Users of one application, with OpenAI's SDK: node recovery.js STEP URL... A step is the number of a turn
// that each user takes in each of their chats, or "erased", which looks for ann's chats through each node.
import assert from 'node:assert/strict';
import OpenAI from 'openai';

const [step, ...urls] = process.argv.slice(2);
const chatsPerUser = 6;

function clientOf(user, url) {
  const defaultHeaders = user ? { 'X-Fastpaca-Settings': JSON.stringify({ owner: { user } }) } : {};
  return new OpenAI({ baseURL: `${url}/v1`, apiKey: process.env.FASTPACA_API_KEY, defaultHeaders });
}

async function takeTurn(user, chat) {
  const client = clientOf(user, urls[chat % urls.length]);
  const id = `${user}-${chat}`;
  const content = `secret-of-${user} ${step}`;
  if (chat % 2 === 0) {
    await client.responses.create({ model: 'm', conversation: id, input: content });
  } else {
    await client.chat.completions.create({ model: 'm', messages: [{ role: 'user', content }] }, { headers: { 'X-Fastpaca-Context': id } });
  }
}

async function findNothing(chat) {
  for (const url of urls) {
    for (const user of ['ann', undefined]) {
      const { conversations } = clientOf(user, url);
      await assert.rejects(conversations.retrieve(`ann-${chat}`), { status: 404 });
      await assert.rejects(conversations.items.list(`ann-${chat}`), { status: 404 });
    }
  }
}

for (let chat = 0; chat < chatsPerUser; chat++) {
  if (step === 'erased') {
    await findNothing(chat);
  } else {
    await takeTurn('ann', chat);
    await takeTurn('bob', chat);
  }
}
