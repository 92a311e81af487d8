// Usage: node aisdk.js RECIPE QUESTION...
// A conversation of the AI SDK with the model of a recipe. The SDK has no compaction of its own, so
// this program summarizes the history once, as an application would.
import { generateText, stepCountIs, streamText, tool } from 'ai';
import { z } from 'zod';

const [recipe, ...questions] = process.argv.slice(2);
const { model } = await import(recipe);
const lookup = tool({ inputSchema: z.object({ sku: z.string() }), execute: ({ sku }) => `${sku} is in stock` });

let messages = [];
for (const [i, question] of questions.entries()) {
  if (i === 3) {
    const { text } = await generateText({ model, messages: [...messages, { role: 'user', content: 'Summarize this.' }] });
    messages = [{ role: 'user', content: text }, ...messages.slice(-4)];
  }
  messages.push({ role: 'user', content: question });
  const call = i % 2 === 0 ? generateText : streamText;
  const result = await call({ model, messages, system: 'You sell saddles.', tools: { lookup }, stopWhen: stepCountIs(3), maxRetries: 0 });
  console.log(await result.text);
  // From version 7 on, the response has only the messages of the last step.
  const added = (await result.responseMessages) ?? (await result.response).messages;
  messages.push(...added);
}
