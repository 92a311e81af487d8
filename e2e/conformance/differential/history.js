// The driver of TestNothingErasedReturns for LangChain's message history.
import { AIMessage, HumanMessage } from '@langchain/core/messages';
import { FastpacaChatMessageHistory } from '@fastpaca/fastpaca/langgraph';
import { blocksFor, owner, playTurns, plots } from './rig.js';

for (const plot of plots) {
  const history = new FastpacaChatMessageHistory({ sessionId: plot.chat, owner });
  await playTurns(plot, async ({ question }) => {
    const earlier = await history.getMessages();
    const [{ text }] = await blocksFor(plot, [...earlier.map(({ content }) => content), question]);
    await history.addMessages([new HumanMessage(question), new AIMessage(text)]);
  });
}
