// Usage: node langchain.js RECIPE QUESTION...
// A conversation of a LangChain agent with the model of a recipe. Its middleware compacts.
import { createAgent, summarizationMiddleware, tool } from 'langchain';
import { z } from 'zod';

const [recipe, ...questions] = process.argv.slice(2);
const { model } = await import(recipe);
const lookup = tool(({ sku }) => `${sku} is in stock`, { name: 'lookup', schema: z.object({ sku: z.string() }) });
const compaction = summarizationMiddleware({ model, trigger: { messages: 12 }, keep: { messages: 4 } });
const agent = createAgent({ model, systemPrompt: 'You sell saddles.', tools: [lookup], middleware: [compaction] });

let messages = [];
for (const question of questions) {
  ({ messages } = await agent.invoke({ messages: [...messages, { role: 'user', content: question }] }));
  console.log(messages.at(-1).text);
}
