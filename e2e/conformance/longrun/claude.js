// The driver of TestLongRun for the Claude Agent SDK. Each process has a new home, as another machine would.
import { mkdtemp } from 'node:fs/promises';
import { createSdkMcpServer, listSessions, query, tool } from '@anthropic-ai/claude-agent-sdk';
import { FastpacaSessionStore } from '@fastpaca/fastpaca/claude';
import { z } from 'zod';

const { MODEL_URL, PATH, WORK_DIR } = process.env;
// The SDK copies settings and logins from there when it resumes a session.
const HOME = await mkdtemp(`${WORK_DIR}/home-`);
process.env.HOME = HOME;
const env = { HOME, PATH, TMPDIR: HOME, ANTHROPIC_BASE_URL: MODEL_URL, ANTHROPIC_API_KEY: 'mock', CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC: '1' };

const tools = ['read', 'screenshot', 'deploy'].map(name => tool(name, name, { n: z.number() }, async ({ n }) => {
  const text = await (await fetch(`${MODEL_URL}/tools/${name}?n=${n}`)).text();
  return { content: [name === 'screenshot' ? { type: 'image', data: text, mimeType: 'image/png' } : { type: 'text', text }] };
}));

const actions = process.argv.slice(2);
// This SDK waits for an approval inside the run.
const canUseTool = async (_, updatedInput) => (actions.includes('approve') ? { behavior: 'allow', updatedInput } : { behavior: 'deny', message: 'No.' });

for (const prompt of actions.filter(action => action !== 'approve')) {
  const sessionStore = new FastpacaSessionStore({ owner: { user: 'u7' } });
  const [session] = await listSessions({ dir: WORK_DIR, sessionStore });
  const options = {
    sessionStore,
    sessionStoreFlush: 'eager',
    resume: session?.sessionId,
    systemPrompt: 'Work step by step.',
    tools: [],
    mcpServers: { shop: createSdkMcpServer({ name: 'shop', tools }) },
    allowedTools: ['mcp__shop__read', 'mcp__shop__screenshot'],
    permissionMode: 'default',
    canUseTool,
    settingSources: [],
    cwd: WORK_DIR,
    env,
  };
  for await (const message of query({ prompt, options })) {
    if (message.is_error || message.subtype === 'mirror_error') throw new Error(JSON.stringify(message));
  }
}
