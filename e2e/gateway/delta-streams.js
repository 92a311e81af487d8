// The streams of deltas.js, by protocol and name. An object is an event, and a string is raw text.

// What the gateway sends during a silence.
const fillers = ['\n\n', ':\n'];

// Messages.

const block = (start, ...deltas) => ({ start, deltas });
const text = (piece, more) => ({ type: 'text_delta', text: piece, ...more });
const thinking = (piece, estimate) => ({ type: 'thinking_delta', thinking: piece, estimated_tokens: estimate });
const signature = value => ({ type: 'signature_delta', signature: value });
const json = piece => ({ type: 'input_json_delta', partial_json: piece });
const citation = quoted => ({ type: 'citations_delta', citation: { type: 'char_location', cited_text: quoted, document_index: 0 } });
const compaction = (content, encrypted) => ({ type: 'compaction_delta', content, encrypted_content: encrypted });
const emptyText = { type: 'text', text: '' };
const emptyThought = { type: 'thinking', thinking: '', signature: '' };
const call = (type, id, input = {}) => ({ type, id, name: 'plan', input });
const rows = { rows: [{ index: 0, text: 'a' }, { index: 0, text: 'b' }], tool_calls: [{ index: 1 }] };

function claude(blocks, initial = []) {
  const message = { id: 'msg_1', type: 'message', role: 'assistant', content: initial, usage: { input_tokens: 1, output_tokens: 1 } };
  const events = blocks.flatMap(({ start, deltas }, position) => {
    const index = initial.length + position;
    return [
      { type: 'content_block_start', index, content_block: start },
      ...deltas.map(delta => ({ type: 'content_block_delta', index, delta })),
      { type: 'content_block_stop', index },
    ];
  });
  const end = { type: 'message_delta', delta: { stop_reason: 'end_turn' }, usage: { output_tokens: 9 } };
  return [{ type: 'message_start', message }, ...fillers, ...events, end, { type: 'message_stop' }];
}

export const messages = {
  text: claude([block({ type: 'text', text: 'a' }, text('b\n'), text(''), text('"😀"', { padding: 'xx' }))]),
  citations: claude([block(emptyText, citation('x'), text('a'), citation('x')), block({ ...emptyText, citations: [] }, text('b'))]),
  thinking: claude([block(emptyThought, thinking('h', null), thinking('m', 50), signature('s')), block(emptyText, text('a'))]),
  'withheld thinking': claude([block(emptyThought, thinking('', 50), thinking('', 100), signature('old'), signature('new'))]),
  'redacted thinking': claude([block({ type: 'redacted_thinking', data: 'secret' }), block(emptyText, text('a'))]),
  tools: claude([
    block(call('tool_use', 't1'), json(''), json('{"estimated_'), json('tokens":7}')),
    block(call('tool_use', 't2'), json('')),
    block(call('tool_use', 't3', rows)),
  ]),
  'hosted tools': claude([
    block(call('server_tool_use', 's1'), json('{"q":'), json('"a"}')),
    block({ type: 'web_search_tool_result', tool_use_id: 's1', content: [{ type: 'web_search_result', url: 'u', page_age: null }] }),
    block(call('mcp_tool_use', 'm1'), json('{"q":"b"}')),
    block({ type: 'mcp_tool_result', tool_use_id: 'm1', is_error: false, content: [{ type: 'text', text: 'c' }] }),
  ]),
  compaction: claude([block({ type: 'compaction', content: '' }, compaction('draft', 'e1'), compaction('final', 'e2')), block(emptyText, text('a'))]),
  'failed compaction': claude([block({ type: 'compaction', content: '' }, compaction(null, null)), block(emptyText, text('a'))]),
  'whole in its first event': claude([], [call('tool_use', 't1', rows)]),
  'begun in its first event': claude([block(emptyText, text('b'))], [{ type: 'text', text: 'a' }]),
  'delta of another block': claude([block(emptyText, thinking('hm'), signature('s'), json('{}'), text('a'))]),
};

// Chat Completions.

function completion(finish, ...deltas) {
  const chunk = (delta, reason) => ({ id: 'c1', obfuscation: 'xx', choices: [{ index: 0, delta, finish_reason: reason }] });
  const first = chunk({ role: 'assistant', content: null, refusal: null }, null);
  return [first, ...fillers, ...deltas.map(delta => chunk(delta, null)), chunk({}, finish), 'data: [DONE]\n\n'];
}

const opens = (index, id) => ({ tool_calls: [{ index, id, type: 'function', function: { name: 'plan', arguments: '' } }] });
const argues = (index, piece) => ({ tool_calls: [{ index, function: { arguments: piece } }] });
const custom = (fields, more) => ({ tool_calls: [{ index: 0, custom: fields, ...more }] });

export const chat = {
  content: completion('stop', { content: 'a\n' }, { content: '' }, { content: null }, { role: 'assistant', content: '"😀"' }),
  refusal: completion('stop', { refusal: 'I can' }, { refusal: 'not.' }),
  annotations: completion('stop', { content: 'a' }, { annotations: [{ type: 'url_citation', url_citation: { url: 'u' } }] }),
  audio: completion('stop', { audio: { id: 'a1', transcript: 'a', data: 'AAAA' } }, { audio: { transcript: 'b', data: 'BBBB' } }, { audio: { expires_at: 1 } }),
  function: completion('function_call', { function_call: { name: 'plan', arguments: '{' } }, { function_call: { arguments: '}' } }),
  'interleaved tools': completion('tool_calls', opens(0, 'c0'), opens(1, 'c1'), argues(1, '{"b":'), argues(0, '{"index":1}'), argues(1, '2}')),
  'tools out of order': completion('tool_calls', opens(1, 'c1'), opens(0, 'c0'), argues(0, '{}'), argues(1, '{}')),
  'custom tool': completion('tool_calls', custom({ name: 'run', input: 'a' }, { id: 'c0', type: 'custom' }), custom({ input: 'b' })),
};

// Responses.

// item returns the events of an output item: how it opens, what follows, and how it ends.
const item = (opened, steps, fields) => ({ opened, steps, done: { ...opened, status: 'completed', ...fields } });
const pieces = (kind, at, ...deltas) => deltas.map(delta => ({ type: `response.${kind}.delta`, ...at, delta, obfuscation: 'xx' }));
const firstPart = { content_index: 0 };
const addsPart = part => ({ type: 'response.content_part.added', ...firstPart, part });
const said = { type: 'message', id: 'msg_1', role: 'assistant', content: [] };
const outputText = (value, annotations = []) => ({ type: 'output_text', text: value, annotations });
const source = { type: 'url_citation', url: 'u', title: 't', start_index: 0, end_index: 1 };
const spoken = item(said, [addsPart(outputText('')), ...pieces('output_text', firstPart, 'a')], { content: [outputText('a')] });

function response(...items) {
  const events = items.flatMap(({ opened, steps, done }, index) => [
    { type: 'response.output_item.added', output_index: index, item: opened },
    ...steps.map(step => ({ ...step, output_index: index, item_id: opened.id })),
    { type: 'response.output_item.done', output_index: index, item: done },
  ]);
  const state = (status, output) => ({ id: 'resp_1', object: 'response', status, output });
  return [
    { type: 'response.created', response: state('in_progress', []) },
    ...fillers,
    ...events,
    { type: 'response.completed', response: state('completed', items.map(({ done }) => done)) },
  ];
}

const annotates = { type: 'response.output_text.annotation.added', ...firstPart, annotation_index: 0, annotation: source };
const addsSummary = { type: 'response.reasoning_summary_part.added', summary_index: 0, part: { type: 'summary_text', text: '' } };
const firstCommand = { command_index: 0 };

export const responses = {
  text: response(item(said, [addsPart(outputText('')), ...pieces('output_text', firstPart, 'a', 'b'), annotates], { content: [outputText('ab', [source])] })),
  refusal: response(item(said, [addsPart({ type: 'refusal', refusal: '' }), ...pieces('refusal', firstPart, 'N', 'o')], { content: [{ type: 'refusal', refusal: 'No' }] })),
  reasoning: response(
    item(
      { type: 'reasoning', id: 'rs_1', summary: [], content: [] },
      [
        addsSummary,
        ...pieces('reasoning_summary_text', { summary_index: 0 }, 'a', 'b'),
        addsPart({ type: 'reasoning_text', text: '' }),
        ...pieces('reasoning_text', firstPart, 'c', 'd'),
      ],
      { summary: [{ type: 'summary_text', text: 'ab' }], content: [{ type: 'reasoning_text', text: 'cd' }], encrypted_content: 'e' },
    ),
    spoken,
  ),
  audio: response({ ...spoken, steps: [...spoken.steps, ...pieces('audio', {}, 'AAAA'), ...pieces('audio.transcript', {}, 'a')] }),
  tools: response(
    item({ type: 'function_call', id: 'fc_1', call_id: 'c1', name: 'plan', arguments: '' }, pieces('function_call_arguments', {}, '{', '}'), { arguments: '{}' }),
    item({ type: 'custom_tool_call', id: 'ctc_1', call_id: 'c2', name: 'run', input: '' }, pieces('custom_tool_call_input', {}, 'a', 'b'), { input: 'ab' }),
  ),
  'hosted tools': response(
    item({ type: 'mcp_call', id: 'mcp_1', server_label: 's', name: 'plan', arguments: '' }, pieces('mcp_call_arguments', {}, '{', '}'), { arguments: '{}', output: 'a' }),
    item({ type: 'code_interpreter_call', id: 'ci_1', container_id: 'c', code: '' }, pieces('code_interpreter_call_code', {}, '1', '+1'), { code: '1+1' }),
    item(
      { type: 'shell_call', id: 'sh_1', call_id: 'c3', action: { commands: [] } },
      [{ type: 'response.shell_call_command.added', ...firstCommand, command: '' }, ...pieces('shell_call_command', firstCommand, 'l', 's')],
      { action: { commands: ['ls'] } },
    ),
    item(
      { type: 'shell_call_output', id: 'sho_1', call_id: 'c3', output: [] },
      pieces('shell_call_output_content', firstCommand, { stdout: 'a' }),
      { output: [{ stdout: 'a', stderr: '', outcome: { type: 'exit', exit_code: 0 } }] },
    ),
    spoken,
  ),
};
