// The driver of TestLongRun for the AI SDK.
import { ToolLoopAgent, tool } from 'ai';
import { z } from 'zod';
import { answerChat, loadChat } from '@fastpaca/fastpaca/ai';
import { call, model, words } from './rig.js';

const { BUDGET, CHAT, MODEL_URL } = process.env;
const toolOf = (name, more) => tool({
  inputSchema: z.object({ n: z.number() }),
  async execute({ n }) {
    const text = await (await fetch(`${MODEL_URL}/tools/${name}?n=${n}`)).text();
    return name === 'screenshot' ? { type: 'image', data: text, mimeType: 'image/png' } : text;
  },
  ...more,
});
const toModelOutput = ({ output }) => ({ type: 'content', value: [{ type: 'image-data', data: output.data, mediaType: output.mimeType }] });
const tools = { read: toolOf('read'), screenshot: toolOf('screenshot', { toModelOutput }), deploy: toolOf('deploy', { needsApproval: true }) };

function contentOf({ type, value }) {
  if (type !== 'content') return typeof value === 'string' ? value : JSON.stringify(value);
  return value.map(({ data, mediaType }) => ({ type: 'image_url', image_url: { url: `data:${mediaType};base64,${data.data ?? data}` } }));
}

/** Converts a message of the SDK's prompt to Chat Completions. */
function toChat({ role, content }) {
  if (role === 'system') return { role, content };
  if (role === 'tool') return content.map(({ toolCallId, output }) => ({ role, tool_call_id: toolCallId, content: contentOf(output) }));
  const calls = content.filter(({ type }) => type === 'tool-call')
    .map(({ toolCallId, toolName, input }) => ({ id: toolCallId, type: 'function', function: { name: toolName, arguments: JSON.stringify(input) } }));
  return { role, content: content.map(({ text }) => text ?? '').join(''), tool_calls: calls.length > 0 ? calls : undefined };
}

async function* complete({ prompt }) {
  const body = JSON.stringify({ model: 'mock', messages: prompt.flatMap(toChat) });
  const { choices: [{ message }] } = await (await fetch(`${MODEL_URL}/chat/completions`, { method: 'POST', body })).json();
  if (message.content) yield* words(message.content);
  for (const { id, function: called } of message.tool_calls ?? []) yield call(called.name, JSON.parse(called.arguments), id);
}

const agent = new ToolLoopAgent({ model: model(complete), instructions: 'Work step by step.', tools, stopWhen: () => false });
const options = { owner: { user: 'u7' }, budgetTokens: Number(BUDGET), tools };

async function approval() {
  const [reply] = await loadChat(CHAT, { ...options, limit: 1 });
  const part = reply.parts.at(-1);
  return { ...reply, parts: [...reply.parts.slice(0, -1), { ...part, state: 'approval-responded', approval: { ...part.approval, approved: true } }] };
}

for (const action of process.argv.slice(2)) {
  const message = action === 'approve' ? await approval() : { id: crypto.randomUUID(), role: 'user', parts: [{ type: 'text', text: action }] };
  const response = await answerChat({ id: CHAT, message }, ({ args }) => agent.stream(args), options);
  const stream = await response.text();
  if (!response.ok || stream.includes('"type":"error"')) throw new Error(`the run has failed: ${stream.slice(-300)}`);
}
