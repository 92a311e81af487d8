// The model of the SDK tests. It looks up every fourth question with a tool, and prints its
// address.
import { LLMock } from '@copilotkit/aimock';

const mock = new LLMock({ port: 0, host: '127.0.0.1', journalMaxEntries: 1, chunkSize: 8 });
const textOf = m => typeof m.content === 'string' ? m.content : m.content.map(part => part.text).join('');
mock.onMessage('break', { content: 'This reply is cut off before it can end.' }, { truncateAfterChunks: 5, latency: 5 });
mock.on({ predicate: () => true }, ({ messages }) => {
  if (messages[0].content === 'Review the question.') return { content: 'verdict' };
  const question = textOf(messages.findLast(m => m.role === 'user'));
  const n = Number(/^question (\d+)/.exec(question)?.[1]);
  if (n % 4 === 0 && messages.at(-1).role !== 'tool') return { toolCalls: [{ name: 'lookup', arguments: JSON.stringify({ n }) }] };
  return { content: `reply to ${question}` };
});
console.log(await mock.start());
process.stdin.on('end', () => process.exit()).resume();
