// The helpers that copy, compare and name values agree with JSON, also for unusual values.
import assert from 'node:assert/strict';
import { test } from 'node:test';

const internal = path => import(new URL(path, import.meta.resolve('@fastpaca/fastpaca')));
const { canonical } = await internal('./adapters/common.js');
const { isSame } = await internal('./json.js');
const { copyOf } = await internal('./window-cache.js');

const withProto = () => JSON.parse('{"b":[{"c":null}],"__proto__":{"a":1}}');

test('canonical keeps its text, whose hash the sessions store', () => {
  const cases = [
    [{ b: 1, a: { d: [{ z: 1, y: undefined }, undefined], c: null } }, '{"a":{"c":null,"d":[{"z":1},null]},"b":1}'],
    [{ b: 1, 10: 1, 9: 1, B: 1 }, '{"9":1,"10":1,"B":1,"b":1}'],
    [{ at: new Date(0), url: new URL('https://example.com') }, '{"at":"1970-01-01T00:00:00.000Z","url":"https://example.com/"}'],
    [{ a: { toJSON: name => ({ z: name, y: 1 }) } }, '{"a":{"y":1,"z":"a"}}'],
    [[new Uint8Array([7]), Buffer.from([7])], '[{"0":7},{"data":[7],"type":"Buffer"}]'],
    [withProto(), '{"__proto__":{"a":1},"b":[{"c":null}]}'],
  ];
  for (const [value, text] of cases) assert.equal(canonical(value), text);
});

test('isSame compares as JSON does, in any order of fields', () => {
  const cases = [
    [true, { a: 1, b: [{}] }, { b: [{}], a: 1, c: undefined }],
    [true, { at: new Date(0) }, { at: '1970-01-01T00:00:00.000Z' }],
    [true, NaN, null],
    [true, new Uint8Array([1]), new Uint8Array([1])],
    [false, new Uint8Array([1]), new Uint8Array([2])],
    [false, { a: 1 }, { a: 1, b: null }],
    [false, { a: 'x' }, { a: 'y' }],
    [false, [1], [1, 2]],
    [false, [], {}],
    [false, '1', 1],
  ];
  for (const [same, a, b] of cases) {
    assert.equal(isSame(a, b), same, JSON.stringify([a, b]));
    assert.equal(isSame(b, a), same, JSON.stringify([b, a]));
  }
});

test('copyOf shares no object, and keeps a field named __proto__', () => {
  const original = withProto();
  const copy = copyOf(original);
  assert.deepEqual(copy, original);
  copy.b[0].c = 1;
  copy['__proto__'].a = 2;
  assert.deepEqual(original, withProto());
});
