// Gives rendered windows to the ai-sdk, as an application would. Standard input has the windows,
// [{"name","format","messages","open"}]; open says that the last calls wait for their results.
// Standard output gets {"checked":n,"faults":["..."]}.
import { convertToModelMessages, generateText, modelMessageSchema, validateUIMessages } from 'ai';
import { MockLanguageModelV3 } from 'ai/test';
import { text } from 'node:stream/consumers';

globalThis.AI_SDK_LOG_WARNINGS = false;

const model = new MockLanguageModelV3({
  doGenerate: async () => ({
    content: [{ type: 'text', text: 'Done.' }],
    finishReason: { unified: 'stop', raw: 'stop' },
    usage: { inputTokens: {}, outputTokens: {} },
    warnings: [],
  }),
});

async function check({ format, messages, open }) {
  if (format === 'ai-sdk') {
    messages = await convertToModelMessages(await validateUIMessages({ messages }));
  }
  for (const message of messages) {
    modelMessageSchema.parse(message);
  }
  if (!open) {
    // Checks the order of calls and results. Files behind an address stay where they are.
    await generateText({
      model,
      messages,
      allowSystemInMessages: true,
      experimental_download: async files => files.map(() => null),
    });
  }
}

const faults = [];
const windows = JSON.parse(await text(process.stdin));
for (const window of windows) {
  try {
    await check(window);
  } catch (error) {
    faults.push(`${window.name}: ${error.message}`);
  }
}
console.log(JSON.stringify({ checked: windows.length, faults }));
