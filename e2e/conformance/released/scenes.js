// What each adapter writes for the fixture, and how it is read back. `node released/record.js`
// ran this with version 0.2 of the package to make adapters-0.2.json.
import { AIMessage, HumanMessage, ToolMessage } from '@langchain/core/messages';
import { Annotation, MessagesAnnotation, START, StateGraph, interrupt } from '@langchain/langgraph';
import { createClient } from '@fastpaca/fastpaca';
import { loadChat, saveChat } from '@fastpaca/fastpaca/ai';
import { FastpacaSessionStore } from '@fastpaca/fastpaca/claude';
import { FastpacaChatMessageHistory, FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { FastpacaSession } from '@fastpaca/fastpaca/openai-agents';

export const client = createClient({ baseUrl: process.env.FASTPACA_URL });
export const thread = { configurable: { thread_id: 'released/graph' } };
const transcript = { projectKey: 'released', sessionId: 's1' };
const history = () => new FastpacaChatMessageHistory({ client, sessionId: 'released-history' });
export const session = options => new FastpacaSession({ client, sessionId: 'released-agents', ...options });

export const graph = options =>
  new StateGraph(Annotation.Root({ ...MessagesAnnotation.spec, topic: Annotation() }))
    .addNode('model', ({ messages }) => ({ messages: new AIMessage(messages.at(-1).text === 'wait' ? interrupt('Send it?') : 'Yes.') }))
    .addEdge(START, 'model')
    .compile({ checkpointer: new FastpacaSaver({ client, ...options }) });

export async function write() {
  await graph().invoke({ messages: 'In stock?', topic: 'A-19' }, thread);
  await graph().invoke({ messages: 'wait' }, thread);
  await history().addMessages([
    new HumanMessage('In stock?'),
    new AIMessage({ content: '', tool_calls: [{ id: 'c1', name: 'stock', args: { sku: 'A-19' } }] }),
    new ToolMessage({ tool_call_id: 'c1', content: '17' }),
  ]);
  for (const n of [1, 2]) {
    await session().addItems([
      { type: 'message', role: 'user', content: `List ${n}.` },
      { type: 'reasoning', id: `rs_${n}`, content: [{ type: 'input_text', text: 'Look.' }] },
      { type: 'shell_call', callId: `s${n}`, action: { commands: ['ls'] } },
      { type: 'shell_call_output', callId: `s${n}`, output: [{ stdout: 'file '.repeat(150), stderr: '', outcome: { type: 'exit', exitCode: 0 } }] },
      { type: 'function_call', callId: `c${n}`, name: 'stock', arguments: '{}' },
      { type: 'function_call_result', callId: `c${n}`, name: 'stock', status: 'completed', output: { type: 'text', text: '17' } },
    ]);
  }
  await new FastpacaSessionStore({ client }).append(transcript, [
    { type: 'user', uuid: 'u1', message: { role: 'user', content: 'In stock?' } },
    { type: 'custom-title', customTitle: 'Stock' },
  ]);
  await saveChat({ id: 'released-ai', messages: [{ id: 'm1', role: 'user', parts: [{ type: 'text', text: 'In stock?' }] }] }, { client });
}

export async function read() {
  const states = [];
  for await (const { config, values, next, tasks } of graph().getStateHistory(thread)) {
    const messages = values.messages.map(({ type, id, content }) => [type, id, content]);
    states.push({ id: config.configurable.checkpoint_id, messages, topic: values.topic, next, interrupts: tasks.flatMap(task => task.interrupts) });
  }
  return JSON.parse(JSON.stringify({
    states,
    history: (await history().getMessages()).map(message => message.toDict()),
    items: await session().getItems(),
    transcript: await new FastpacaSessionStore({ client }).load(transcript),
    chat: await loadChat('released-ai', { client }),
  }));
}
