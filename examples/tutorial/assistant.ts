// A shop assistant with a tool. It reads the user's messages from standard input.
import { createInterface } from 'node:readline';
import { createClient } from '@fastpaca/fastpaca';
import OpenAI from 'openai';

const model = process.env.MODEL ?? 'gpt-6.1-terra';
const MAX_STEPS = 10;
const system = { role: 'system', content: 'You sell bicycle parts. Be brief.' } as const;
const parameters = { type: 'object', properties: { sku: { type: 'string' } } };
const stock = { name: 'stock', description: 'Returns how many units of a part are in stock.', parameters };
const units: Record<string, number> = { 'A-19': 17, 'C-30': 4 };

const store = createClient();
const openai = new OpenAI();

function runTool(call: OpenAI.ChatCompletionMessageFunctionToolCall) {
  const { sku } = JSON.parse(call.function.arguments);
  return { role: 'tool', tool_call_id: call.id, content: String(units[sku] ?? 0) };
}

async function reply(user: string, chatId: string, text: string): Promise<string> {
  const metadata = { title: text.slice(0, 40) };
  const chat = await store.forOwner({ user }).getOrCreate(chatId, { metadata });
  let window = await chat.turn({ role: 'user', content: text }, { format: 'openai', record: true });
  for (let step = 0; step < MAX_STEPS; step++) {
    const { choices, usage } = await openai.chat.completions.create({
      model,
      messages: [system, ...window.messages],
      tools: [{ type: 'function', function: stock }],
      reasoning_effort: 'none', // tools with reasoning need the Responses API
    });
    if (usage) await chat.reportUsage({ usedTokens: window.used_tokens, usage });
    const { message } = choices[0];
    const calls = message.tool_calls?.filter(call => call.type === 'function');
    const { record } = window;
    if (!calls?.length) {
      await chat.append(message, { record });
      return message.content ?? '';
    }
    window = await chat.turn([message, ...calls.map(runTool)], { format: 'openai', record });
  }
  throw new Error(`no reply after ${MAX_STEPS} tool calls`);
}

const [user, chatId] = process.argv.slice(2);
if (!user) throw new Error('usage: assistant.ts USER [CHAT]');
if (chatId) {
  for await (const line of createInterface({ input: process.stdin })) {
    if (line.trim()) console.log(await reply(user, chatId, line));
  }
} else {
  for await (const { id, metadata } of store.forOwner({ user }).contexts()) {
    console.log(id, metadata?.title);
  }
}
