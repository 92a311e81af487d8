// A client for TestClientsBehindABalancer: node balanced.js typescript|openai. It makes a turn for
// each line of its input, and prints "ok" or the error.
import { createInterface } from 'node:readline';
import { createClient } from '@fastpaca/fastpaca';
import OpenAI from 'openai';

const name = process.argv[2];
const chat = createClient().conversation(name);
const openai = new OpenAI({
  baseURL: `${process.env.FASTPACA_ADDR}/v1`,
  apiKey: process.env.FASTPACA_API_KEY,
  defaultHeaders: { 'X-Fastpaca-Context': name },
});

for await (const content of createInterface({ input: process.stdin })) {
  const message = { role: 'user', content };
  try {
    if (name === 'openai') {
      await openai.chat.completions.create({ model: 'gpt-5', messages: [message] });
    } else {
      await chat.append(message);
      await chat.window();
    }
    console.log('ok');
  } catch (error) {
    console.log(JSON.stringify(String(error)));
  }
}
