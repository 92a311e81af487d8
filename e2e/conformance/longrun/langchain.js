// The driver of TestLongRun for LangChain's createAgent.
import { Command, interrupt } from '@langchain/langgraph';
import { ChatOpenAI } from '@langchain/openai';
import { FastpacaSaver } from '@fastpaca/fastpaca/langgraph';
import { createAgent, tool } from 'langchain';
import { z } from 'zod';

const { BUDGET, CHAT, MODEL_URL } = process.env;
const tools = ['read', 'screenshot', 'deploy'].map(name => tool(async ({ n }) => {
  if (name === 'deploy') interrupt('May I?');
  const text = await (await fetch(`${MODEL_URL}/tools/${name}?n=${n}`)).text();
  return name === 'screenshot' ? [{ type: 'image_url', image_url: { url: `data:image/png;base64,${text}` } }] : text;
}, { name, description: name, schema: z.object({ n: z.number() }) }));
const model = new ChatOpenAI({ model: 'mock', apiKey: 'mock', configuration: { baseURL: MODEL_URL } });

for (const action of process.argv.slice(2)) {
  const saver = new FastpacaSaver({ prefix: '', owner: config => ({ user: config.configurable.user }), budgetTokens: Number(BUDGET) });
  const agent = createAgent({ model, tools, systemPrompt: 'Work step by step.', ...saver.agentOptions() });
  const input = action === 'approve' ? new Command({ resume: true }) : { messages: action };
  // By default LangGraph saves in the background, so a killed process may lose its last steps.
  await agent.invoke(input, { configurable: { thread_id: CHAT, user: 'u7' }, recursionLimit: 1000, durability: 'sync' });
}
