// The driver of TestNothingErasedReturns for saveChat, behind a page that is never reloaded.
import { loadChat, saveChat } from '@fastpaca/fastpaca/ai';
import { blocksFor, owner, playTurns, plots } from './rig.js';

for (const plot of plots) {
  const messages = [];
  const show = (role, text) => messages.push({ id: `m${messages.length}`, role, parts: [{ type: 'text', text }] });
  for (const [n, text] of (plot.shown ?? []).entries()) show(n % 2 ? 'assistant' : 'user', text);

  await playTurns(plot, async ({ question }) => {
    show('user', question);
    await saveChat({ id: plot.chat, messages }, { owner });
    const [{ text }] = await blocksFor(plot, await loadChat(plot.chat, { owner }));
    show('assistant', text);
    await saveChat({ id: plot.chat, messages }, { owner });
  });
}
