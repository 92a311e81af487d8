// The driver of TestSameAsOwnMemory for the OpenAI Agents SDK.
import { Agent, MemorySession, OpenAIProvider, RunState, run, tool } from '@openai/agents';
import { FastpacaSession } from '@fastpaca/fastpaca/openai-agents';
import { TOOLS, execute, owner, playTurns, plots, redact, schema } from './rig.js';

// In place, because the runner stores every other object as new input.
const sessionInputCallback = (history, added) => [...history.map(item => Object.assign(item, redact(item))), ...added];

for (const plot of plots) {
  const tools = TOOLS.map(name => tool({
    name, description: name, parameters: schema, execute, needsApproval: name === 'deploy', isEnabled: () => name !== 'refund' || !plot.hides,
  }));
  const model = await new OpenAIProvider({ baseURL: plot.model_url, useResponses: plot.protocol !== 'chat' }).getModel('mock');
  const agent = new Agent({ name: 'Clerk', instructions: 'Be brief.', model, tools });
  const callModelInputFilter = ({ modelData: { input, instructions } }) => ({
    input: plot.redacts ? redact(input) : input,
    instructions: plot.adds ? `${instructions} NOTE` : instructions,
  });
  const memory = new MemorySession();

  await playTurns(plot, async (turn, signal) => {
    const options = { ...(plot.early ? { sessionInputCallback } : { callModelInputFilter }), signal, stream: plot.streams };
    const content = [{ type: 'input_text', text: turn.question }, { type: 'input_image', image: turn.image }];
    for (let input = turn.image ? [{ role: 'user', content }] : turn.question; ; ) {
      const session = new FastpacaSession({ sessionId: plot.chat, owner, budgetTokens: plot.budget });
      const ours = plot.bare ? { ...options, session } : session.runOptions(options);
      const result = await run(agent, input, plot.ours ? ours : { ...options, session: memory });
      await result.completed;
      if (signal.aborted || turn.abandons || result.interruptions.length === 0) return;
      input = await RunState.fromString(agent, result.state.toString());
      for (const request of input.getInterruptions()) input[turn.approves ? 'approve' : 'reject'](request);
    }
  });
}
