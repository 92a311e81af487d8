// Each adapter loads one chat, with an image and a tool step, that was stored in each format.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { AIMessage, HumanMessage } from '@langchain/core/messages';
import { protocol } from '@openai/agents';
import { validateUIMessages } from 'ai';
import { answerChat, loadChat, saveChat } from '@fastpaca/fastpaca/ai';
import { FastpacaChatMessageHistory, FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { FastpacaSession } from '@fastpaca/fastpaca/openai-agents';
import { all, chatGraph, client } from '../langgraph/rig.js';

const { facts, chats } = JSON.parse(readFileSync(new URL('../formats.json', import.meta.url)));
const BUDGETS = [undefined, 100_000];

// Gemini's results are objects.
const result = output => `result: ${(typeof output === 'string' ? output : JSON.stringify(output)).replace(/^{"output":"(.*)"}$/, '$1')}`;
const partsOf = content => (typeof content === 'string' ? [{ text: content }].filter(({ text }) => text) : content);

async function factsOfUI(messages) {
  await validateUIMessages({ messages });
  return messages.flatMap(({ role, parts }) => parts.flatMap(part => {
    if (part.type === 'step-start') return [];
    if (part.type === 'text') return `${role}: ${part.text}`;
    if (part.type === 'file') return `image: ${part.url}`;
    return [`call: ${part.toolName ?? part.type.slice('tool-'.length)} ${JSON.stringify(part.input)}`, result(part.output)];
  }));
}

const factsOfItems = items => items.map(item => protocol.ModelItem.parse(item)).flatMap((item, n) => {
  if (item.type === 'function_call') return `call: ${item.name} ${item.arguments}`;
  if (item.type !== 'function_call_result') return partsOf(item.content).map(part => (part.image ? `image: ${part.image}` : `${item.role}: ${part.text}`));
  assert.deepEqual([item.callId, item.name], [items[n - 1].callId, items[n - 1].name]);
  return result(item.output.text);
});

const factsOfLangChain = messages => messages.flatMap((message, n) => {
  if (message.type === 'tool') {
    assert.equal(message.tool_call_id, messages[n - 1].tool_calls[0].id);
    return result(message.content);
  }
  const role = { human: 'user', ai: 'assistant' }[message.type];
  return [
    ...partsOf(message.content).map(part => (part.image_url ? `image: ${part.image_url.url}` : `${role}: ${part.text}`)),
    ...(message.tool_calls ?? []).map(({ name, args }) => `call: ${name} ${JSON.stringify(args)}`),
  ];
});

async function store(messages) {
  const chat = client.conversation(crypto.randomUUID());
  await chat.append(messages, { create: true, context: { budget: 100_000, policy: 'budget' } });
  return chat;
}

const live = chat => all(chat.messages({ view: 'live' }));
const ui = (id, role, text) => ({ id, role, parts: [{ type: 'text', text }] });

for (const [format, messages] of Object.entries(chats)) {
  test(`useChat loads ${format}, and saves without changing it`, async () => {
    const chat = await store(messages);
    const before = await live(chat);
    const loaded = await loadChat(chat.id, { client });
    assert.deepEqual(await factsOfUI(loaded), facts);
    const thanks = { ...ui('q2', 'user', 'Thanks.'), metadata: { own: true } };
    await saveChat({ id: chat.id, messages: [...loaded, thanks] }, { client });
    assert.deepEqual((await live(chat)).slice(0, -1), before);
    assert.deepEqual(await loadChat(chat.id, { client }), [...loaded, thanks]);
    assert.deepEqual(await loadChat(chat.id, { client, limit: 2 }), [loaded.at(-1), thanks]);
    // Another reply takes the place of all steps of the stored one.
    await saveChat({ id: chat.id, messages: [loaded[0], ui(loaded[1].id, 'assistant', 'No.')] }, { client });
    assert.deepEqual(await factsOfUI(await loadChat(chat.id, { client })), [...facts.slice(0, 2), 'assistant: No.']);
    assert.equal((await live(chat)).length, 2);
  });

  test(`the Agents SDK loads ${format} beside its own items`, async () => {
    const own = { type: 'message', role: 'user', content: 'Thanks.', providerData: { own: true } };
    for (const budgetTokens of BUDGETS) {
      const session = new FastpacaSession({ client, sessionId: (await store(messages)).id, budgetTokens });
      await session.addItems([own]);
      const items = await session.getItems();
      assert.deepEqual(factsOfItems(items), [...facts, 'user: Thanks.']);
      assert.deepEqual(await session.popItem(), own);
      assert.deepEqual(factsOfItems([await session.popItem()]), facts.slice(-1));
    }
  });

  test(`LangChain's history loads ${format}`, async () => {
    for (const budgetTokens of BUDGETS) {
      const history = new FastpacaChatMessageHistory({ client, sessionId: (await store(messages)).id, budgetTokens });
      await history.addMessage(new HumanMessage({ content: 'Thanks.', name: 'ann' }));
      const loaded = await history.getMessages();
      assert.deepEqual(factsOfLangChain(loaded), [...facts, 'user: Thanks.']);
      assert.equal(loaded.at(-1).name, 'ann');
    }
  });

  test(`LangGraph's window has ${format}`, async () => {
    const saver = new FastpacaSaver({ client, prefix: '' });
    let window;
    const graph = chatGraph(saver, async (state, config) => {
      window = await saver.window(state.messages, config);
      return { messages: new AIMessage('Welcome.') };
    });
    await graph.invoke({ messages: [new HumanMessage('Thanks.')] }, { configurable: { thread_id: (await store(messages)).id } });
    assert.deepEqual(factsOfLangChain(window), [...facts, 'user: Thanks.']);
  });
}

test('a tool step at the end of a page keeps its result', async () => {
  const filler = Array.from({ length: 998 }, (_, n) => ({ role: n % 2 ? 'assistant' : 'user', content: 'Hi.' }));
  const chat = await store(filler);
  await chat.append(chats.anthropic);
  assert.deepEqual(await factsOfUI((await loadChat(chat.id, { client })).slice(filler.length)), facts);
});

const records = async chat => (await live(chat)).flatMap(({ seq, metadata }) => (metadata.fastpaca_turn?.seq === seq ? [[seq, metadata.fastpaca_turn.sent]] : []));

test('a draft ends with the record of its window', async () => {
  const chat = await store(chats.openai);
  const { record } = await chat.turn({ role: 'user', content: 'Sure?' }, { record: true });
  await chat.draft().end({ role: 'assistant', content: 'Yes.' }, { record });
  assert.deepEqual(await records(chat), [[6, [[1, 5]]]]);
});

test('answerChat records what the model saw, and pages do not get the record', async () => {
  const chat = await store(chats.openai);
  const chunks = [{ type: 'start', messageId: 'a2' }, { type: 'text-start', id: 't' }, { type: 'text-delta', id: 't', delta: 'Yes.' }, { type: 'text-end', id: 't' }];
  await (await answerChat({ id: chat.id, message: ui('q2', 'user', 'Sure?') }, () => ReadableStream.from(chunks), { client })).text();
  const loaded = await loadChat(chat.id, { client });
  assert.equal(loaded.at(-1).metadata, undefined);
  await saveChat({ id: chat.id, messages: loaded }, { client });
  assert.deepEqual(await records(chat), [[6, [[1, 5]]]]);
});

test('LangGraph records what the model saw, and a new process leaves the record alone', async () => {
  const chat = await store(chats.openai);
  for (const question of ['Sure?', 'Really?']) {
    const saver = new FastpacaSaver({ client, prefix: '' });
    const graph = chatGraph(saver, async (state, config) => ({ messages: new AIMessage(`${(await saver.window(state.messages, config)).length}`) }));
    await graph.invoke({ messages: [new HumanMessage(question)] }, { configurable: { thread_id: chat.id } });
  }
  const seqs = (await live(chat)).map(({ seq }) => seq);
  const seen = (await records(chat)).map(([seq, sent]) => [seq, seqs.filter(n => sent.some(([from, to]) => from <= n && n <= to))]);
  assert.deepEqual(seen, [[seqs[5], seqs.slice(0, 5)], [seqs[7], seqs.slice(0, 7)]]);
});

test('a session records what the model saw, unless its filter has cut the input', async () => {
  const chat = await store(chats.openai);
  const session = new FastpacaSession({ client, sessionId: chat.id, budgetTokens: 3000 });
  const question = { type: 'message', role: 'user', content: 'Sure?' };
  const reply = { type: 'message', role: 'assistant', status: 'completed', content: [{ type: 'output_text', text: 'Yes.' }] };
  await session.getItems();
  await session.addItems([question]);
  await session.addItems([reply]);
  const long = { ...question, content: 'word '.repeat(3000) };
  session.inputFilter({ modelData: { input: [...(await session.getItems()), long] } });
  await session.addItems([long, reply]);
  assert.deepEqual(await records(chat), [[6, [[1, 5]]]]);
});
