// A tool loop that outgrows its budget several times, and the check of the prompts that it made.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { createClient } from '@fastpaca/fastpaca';

export const BUDGET = 3000;
export const STEPS = 60;
export const QUESTIONS = ['Check all shelves.', `Read this: ${'word '.repeat(2 * BUDGET)}`, 'Thanks.'];

const client = createClient({ baseUrl: process.env.FASTPACA_URL });
const hash = (n, encoding) => createHash('sha512').update(String(n)).digest(encoding);

/** The result of a step. The kinds of text differ widely in their characters per token. */
export const resultOf = step => `Shelf ${step}: ` + [
  'There are seventeen pieces on this shelf. '.repeat(20),
  JSON.stringify(Array.from({ length: 20 }, (_, n) => ({ sku: `A-${n}`, count: n * step }))),
  hash(step, 'hex') + hash(step, 'base64'),
  '货架上有十七件商品。'.repeat(20),
][step % 4];

/** Checks the prompts of the loop and of the other two questions. Each is a list of texts. */
export async function checkPrompts(prompts, { budget = BUDGET, steps = STEPS } = {}) {
  assert.equal(prompts.length, steps + QUESTIONS.length);
  const texts = [...new Set(prompts.flat())];
  const scratch = client.conversation(crypto.randomUUID());
  await scratch.append(texts.map(content => ({ role: 'user', content })), { create: true });
  const tokens = new Map();
  for await (const { content, token_count } of scratch.messages()) tokens.set(content, token_count);
  const sizes = prompts.map(prompt => prompt.reduce((sum, text) => sum + tokens.get(text), 0));

  const loop = prompts.slice(0, steps + 1);
  for (const [step, prompt] of loop.entries()) {
    assert.ok(sizes[step] <= budget, `step ${step} has ${sizes[step]} tokens`);
    assert.ok(prompt.includes(QUESTIONS[0]), `step ${step} lacks the question`);
    if (step > 0) assert.equal(prompt.at(-1), resultOf(step));
  }
  assert.ok(Math.max(...sizes.slice(0, steps)) > budget / 2, 'the budget is used');
  const cuts = loop.filter((prompt, step) => step > 0 && loop[step - 1].some((text, n) => text !== prompt[n]));
  assert.ok(cuts.length > 0 && cuts.length < steps / 2, `${cuts.length} steps have missed the prompt cache`);
  assert.equal(prompts.at(-2).at(-1), QUESTIONS[1]);
  assert.equal(prompts.at(-1).at(-1), QUESTIONS[2]);
  assert.ok(sizes.at(-1) <= budget, `${sizes.at(-1)} tokens after the large message`);
}
