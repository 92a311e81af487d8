// The driver of TestLongRun for the OpenAI Agents SDK.
import { Agent, OpenAIProvider, RunState, run, tool } from '@openai/agents';
import { FastpacaSession } from '@fastpaca/fastpaca/openai-agents';
import { z } from 'zod';

const { BUDGET, CHAT, MODEL_URL } = process.env;
const tools = ['read', 'screenshot', 'deploy'].map(name => tool({
  name,
  description: name,
  parameters: z.object({ n: z.number() }),
  needsApproval: name === 'deploy',
  async execute({ n }) {
    const text = await (await fetch(`${MODEL_URL}/tools/${name}?n=${n}`)).text();
    return name === 'screenshot' ? { type: 'image', image: `data:image/png;base64,${text}` } : text;
  },
}));
const model = await new OpenAIProvider({ baseURL: MODEL_URL, apiKey: 'mock' }).getModel('mock');
const agent = new Agent({ name: 'Clerk', instructions: 'Work step by step.', model, tools });

async function approve(saved) {
  const state = await RunState.fromString(agent, saved);
  for (const request of state.getInterruptions()) state.approve(request);
  return state;
}

let result;
for (const action of process.argv.slice(2)) {
  const session = new FastpacaSession({ sessionId: CHAT, owner: { user: 'u7' }, budgetTokens: Number(BUDGET) });
  const input = action === 'approve' ? await approve(result.state.toString()) : action;
  result = await run(agent, input, session.runOptions({ maxTurns: 1000 }));
}
