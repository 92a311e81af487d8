// An agent of the OpenAI Agents SDK, with a session in Redis or with ours.
import { Agent, type AgentInputItem, type AgentOutputItem, type Model, Runner, type Session, tool, Usage } from '@openai/agents';
import { Redis } from 'ioredis';
import { z } from 'zod';

import { FastpacaSession } from '../../../../sdk/typescript/src/openai-agents.js';
import { type Application, connectFastpaca, type Output, OWNER, type Script, TOOL } from './script.js';

function itemOf(output: Output): AgentOutputItem {
  if ('callId' in output) {
    return { type: 'function_call', status: 'completed', callId: output.callId, name: TOOL.name, arguments: JSON.stringify(output.input) };
  }
  const id = `msg_${crypto.randomUUID()}`;
  return { type: 'message', status: 'completed', id, role: 'assistant', content: [{ type: 'output_text', text: output.text }] };
}

function unused(): never {
  throw new Error('the benchmark does not use this method');
}

/** The SDK has no session for a database, so this is the shortest one for Redis. */
function redisSession(redis: Redis, chat: string, script: Script): Session {
  return {
    getSessionId: async () => chat,
    async getItems() {
      // An exchange has a question, a reply, and a call with its result for each output.
      const limit = script.exchange.keep * (2 + 2 * script.exchange.outputs.length);
      // Redis would take -0 for the first item.
      const texts = await redis.lrange(chat, -Math.max(limit, 1), -1);
      return texts.slice(0, limit).map((text): AgentInputItem => JSON.parse(text));
    },
    async addItems(items) {
      await redis.rpush(chat, ...items.map(item => JSON.stringify(item)));
    },
    popItem: unused,
    clearSession: unused,
  };
}

export const open: Application = async (store, address, script) => {
  const model: Model = {
    getResponse: async ({ input }) => ({ usage: new Usage(), output: [itemOf(script.callModel(input))] }),
    getStreamedResponse: unused,
  };
  const tools = [tool({ ...TOOL, parameters: z.object({ page: z.number() }), execute: script.readPage })];
  const agent = new Agent({ name: 'Clerk', instructions: 'Answer briefly.', model, tools });
  const runner = new Runner({ tracingDisabled: true });

  if (store === 'redis') {
    const redis = new Redis(`redis://${address}`);
    return (chat, question) => runner.run(agent, question, { session: redisSession(redis, chat, script) });
  }

  const client = connectFastpaca(address);
  return (chat, question) => {
    const session = new FastpacaSession({ sessionId: chat, client: client.forOwner(OWNER), budgetTokens: script.budget });
    return runner.run(agent, question, session.runOptions());
  };
};
