// LangChain's agent, with the official Postgres saver or with ours.
import { BaseChatModel } from '@langchain/core/language_models/chat_models';
import { AIMessage, type BaseMessage } from '@langchain/core/messages';
import type { ChatResult } from '@langchain/core/outputs';
import { PostgresSaver } from '@langchain/langgraph-checkpoint-postgres';
import { createAgent, createMiddleware, tool } from 'langchain';
import { z } from 'zod';

import { FastpacaSaver } from '../../../../sdk/typescript/src/langgraph.js';
import { type Application, connectFastpaca, connectPostgres, OWNER, type Script, TOOL } from './script.js';

class ScriptedModel extends BaseChatModel {
  constructor(private readonly script: Script) {
    super({});
  }

  _llmType(): string {
    return 'scripted';
  }

  bindTools(): this {
    return this;
  }

  async _generate(messages: BaseMessage[]): Promise<ChatResult> {
    const output = this.script.callModel(messages);
    const text = 'text' in output ? output.text : '';
    const message = new AIMessage({
      content: text,
      tool_calls: 'callId' in output ? [{ id: output.callId, name: TOOL.name, args: output.input }] : [],
      response_metadata: { model_name: 'm' },
    });
    return { generations: [{ text, message }] };
  }
}

export const open: Application = async (store, address, script) => {
  const model = new ScriptedModel(script);
  const tools = [tool(script.readPage, { ...TOOL, schema: z.object({ page: z.number() }) })];

  if (store === 'postgres') {
    const checkpointer = new PostgresSaver(connectPostgres(address));
    await checkpointer.setup();
    const trim = createMiddleware({
      name: 'trim',
      wrapModelCall: (request, handler) => handler({ ...request, messages: script.trim(request.messages, m => m.type === 'human') }),
    });
    const agent = createAgent({ model, tools, checkpointer, middleware: [trim] });
    return (chat, question) => agent.invoke({ messages: question }, { configurable: { thread_id: chat } });
  }

  const client = connectFastpaca(address);
  return (chat, question) => {
    // As in the guide, each request has its own saver and agent.
    const saver = new FastpacaSaver({ client: client.forOwner(OWNER), budgetTokens: script.budget });
    const agent = createAgent({ model, tools, ...saver.agentOptions() });
    return agent.invoke({ messages: question }, { configurable: { thread_id: chat } });
  };
};
