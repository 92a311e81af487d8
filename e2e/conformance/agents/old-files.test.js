// The manual's filter lets a session go on after a rejected file.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { Agent, OpenAIChatCompletionsModel, run, setTracingDisabled } from '@openai/agents';
import OpenAI from 'openai';
import { FastpacaSession } from '@fastpaca/fastpaca/openai-agents';
import { CASES, HOST, NOTE, urlOf, withExpiredLink } from '../old-files.js';

setTracingDisabled(true);

const [source] = readFileSync(process.env.PAGE, 'utf8').match(/^function withoutOldFiles.*?^}/ms);
const withoutOldFiles = new Function(`return ${source}`)();

async function adapter(chat, text, files) {
  const openai = new OpenAI({ apiKey: 'none', baseURL: HOST, fetch: chat.provider.fetch });
  const agent = new Agent({ name: 'Clerk', model: new OpenAIChatCompletionsModel(openai, chat.model) });
  const session = new FastpacaSession({ sessionId: chat.id, client: chat.client });
  const content = [{ type: 'input_text', text }, ...files.map(file => ({ type: 'input_image', image: urlOf(file) }))];
  await run(agent, [{ role: 'user', content }], session.runOptions({ callModelInputFilter: chat.filter }));
}

test('the filter replaces old files for the model alone', async () => {
  const chat = await withExpiredLink(adapter);
  await assert.rejects(chat.ask('And this?', CASES.good), /Could not process/);
  chat.filter = withoutOldFiles;
  await chat.ask('And this?', CASES.good);
  assert.deepEqual([chat.provider.notes, chat.provider.has(CASES.good)], [2, true]);
  const stored = JSON.stringify(await chat.live());
  assert.ok(stored.includes(urlOf(CASES.files.link)) && !stored.includes(NOTE));
});
