// The driver of TestNothingErasedReturns for the Claude Agent SDK's store. Like the SDK, it resumes for each question, and mirrors each entry.
import { FastpacaSessionStore } from '@fastpaca/fastpaca/claude';
import { blocksFor, owner, playTurns, plots } from './rig.js';

const store = new FastpacaSessionStore({ prefix: '', owner });
const entryOf = (role, content, parent) => ({ type: role, uuid: crypto.randomUUID(), parentUuid: parent?.uuid ?? null, message: { role, content } });

for (const plot of plots) {
  const [projectKey, sessionId] = plot.chat.split(':');
  const key = { projectKey, sessionId };
  await playTurns(plot, async ({ question }) => {
    const earlier = (await store.load(key)) ?? [];
    const asked = entryOf('user', question, earlier.at(-1));
    await store.append(key, [asked]);
    const content = await blocksFor(plot, [...earlier, asked].map(({ message }) => message));
    await store.append(key, [entryOf('assistant', content, asked)]);
  });
}
