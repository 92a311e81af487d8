#!/usr/bin/env python3
"""Writes a model of 4 MB that llama-server and Ollama serve. It needs only the standard library.

    tiny_model.py tiny.gguf docs/*.md --strict --think 20

The weights are not trained. Attention and the feed-forward layer are zero, so each token depends
only on the one before it. The model says a fixed number of random words and stops. It can think
first, and call a tool, both with Qwen3's tags. The chat template, the tokenizer, the limit, the
prompt cache, the streams and the errors are the server's own.
"""

import argparse
import array
import collections
import math
import re
import string
import struct
from collections.abc import Iterator
from typing import Any

# The type and the score of each token.
Tokens = dict[str, tuple[int, int]]
# For each token: the state that it follows, the state that it leads to, and its probability.
Moves = dict[str, tuple[int, int, float]]
# A name, a shape and the values.
Tensor = tuple[str, tuple[int, ...], list[float]]

WIDTH = 32
CHOICES = 2  # words that may come at each position of a reply
CERTAIN = 30  # what a token's logit gains for each digit of the state that it follows
NORMAL, UNKNOWN, CONTROL, USER_DEFINED, BYTE = 1, 2, 3, 4, 6
END = "<|im_end|>"

TEMPLATE = r"""
{%- if tools %}{{ '<|im_start|>system\nTools:\n' }}
  {%- for tool in tools %}{{ tool | tojson }}{{ '\n' }}{% endfor %}{{ '<|im_end|>\n' }}
{%- endif %}
{%- for m in messages %}{{ '<|im_start|>' + m.role + '\n' }}
  {%- if m.reasoning_content %}{{ '<think>' + m.reasoning_content + '</think>' }}{% endif %}
  {%- if m.content %}{{ m.content }}{% endif %}
  {%- for call in m.tool_calls or [] %}
    {{- '<tool_call>\n{"name": "' + call.function.name + '", "arguments": ' }}
    {{- call.function.arguments | tojson }}{{ '}\n</tool_call>' }}
  {%- endfor %}{{ '<|im_end|>\n' }}
{%- endfor %}
{%- if add_generation_prompt %}{{ '<|im_start|>assistant\n' }}{% endif %}"""

# The rule of Gemma 2 and 3 and of Mistral's models. Tool steps do not count.
ALTERNATION = r"""
{%- set next = namespace(role='user') %}
{%- for m in messages %}
  {%- if m.role != 'tool' and not m.tool_calls and not (loop.first and m.role == 'system') %}
    {%- if m.role != next.role %}
      {{- raise_exception('user and assistant must take turns') }}
    {%- endif %}
    {%- set next.role = 'assistant' if m.role == 'user' else 'user' %}
  {%- endif %}
{%- endfor %}"""


def vocabulary(text: str, specials: list[str]) -> tuple[Tokens, list[str]]:
    """Returns the tokens, and the common words of text, which are one token each."""
    tokens = {
        "<unk>": (UNKNOWN, 0),
        "<s>": (CONTROL, 0),
        END: (CONTROL, 0),
        "<|im_start|>": (CONTROL, 0),
    }
    tokens.update({f"<0x{byte:02X}>": (BYTE, 0) for byte in range(256)})
    for special in specials:
        tokens.setdefault(special, (USER_DEFINED, 0))
    for letter in "▁" + string.ascii_letters + string.digits + string.punctuation:
        tokens[letter] = (NORMAL, -1000)
    counts = collections.Counter(
        re.findall(r"▁?[A-Za-z][a-z]+|▁?[!-/:-@\[-`{-~]{1,3}", text.replace(" ", "▁"))
    )
    common = [word for word, _ in counts.most_common(6000)]
    for word in common:
        for end in range(2, len(word) + 1):  # the tokenizer reaches a word through its prefixes
            tokens.setdefault(word[:end], (NORMAL, end - (100 if word[0] == "▁" else 200)))
    return tokens, [
        word for word in common if re.fullmatch("▁[a-z]{3,}", word) and word != "▁assistant"
    ]


def script(words: list[str], options: argparse.Namespace, call: list[str]) -> Moves:
    """Returns the moves of a reply. Any other token leads to the state 0."""
    moves: Moves = {}
    last = 999
    states = iter(range(1, last))

    def chain(state: int, positions: list[list[str]], share: float = 1.0, end: int = 0) -> int:
        for n, choices in enumerate(positions):
            after = end if end and n == len(positions) - 1 else next(states)
            moves.update({token: (state, after, share / len(choices)) for token in choices})
            state, share = after, 1.0
        return state

    def prose(length: int) -> list[list[str]]:
        if length * CHOICES > len(words):
            raise SystemExit("the text has too few different words for so long a reply")
        return [[words.pop(0) for _ in range(CHOICES)] for _ in range(length)]

    start = chain(0, [["<think>"], *prose(options.think), ["</think>"]]) if options.think else 0
    chain(start, prose(options.words), 1 - options.call_share if call else 1, last)
    chain(start, [[token] for token in call], options.call_share, last)
    moves[END] = (last, 0, 1.0)
    return moves


def row(state: int, value: float) -> list[float]:
    """A state is a number of three digits, and each digit sets one of ten columns."""
    columns = [0.0] * WIDTH
    for place, digit in enumerate(f"{state:03}"):
        columns[10 * place + int(digit)] = value
    return columns


def tensors(tokens: Tokens, moves: Moves) -> Iterator[Tensor]:
    embedding, output, normalized = [], [], math.sqrt(WIDTH / 3)
    for token in tokens:
        before, after, share = moves.get(token, (0, 0, 0))
        embedding += row(after, 1.0)
        output += row(before, (CERTAIN + math.log(share) / 3) / normalized if share else 0.0)
    yield "token_embd", (WIDTH, len(tokens)), embedding
    yield "output", (WIDTH, len(tokens)), output
    for name in "output_norm", "blk.0.attn_norm", "blk.0.ffn_norm":
        yield name, (WIDTH,), [1.0] * WIDTH
    for name in "attn_q", "attn_k", "attn_v", "attn_output", "ffn_gate", "ffn_up", "ffn_down":
        yield "blk.0." + name, (WIDTH, WIDTH), [0.0] * WIDTH**2


def encode(value: Any, in_list: bool = False) -> tuple[int, bytes]:
    """Returns GGUF's type and bytes for a value."""
    if isinstance(value, str):
        return 8, struct.pack("<Q", len(value.encode())) + value.encode()
    if isinstance(value, list):
        head = struct.pack("<IQ", encode(value[0], True)[0], len(value))
        return 9, head + b"".join(encode(v)[1] for v in value)
    layouts = {bool: (7, "<?"), float: (6, "<f"), int: (5 if in_list else 4, "<I")}
    kind, layout = layouts[type(value)]
    return kind, struct.pack(layout, value)


def write(path: str, fields: dict[str, Any], weights: list[Tensor]) -> None:
    head, data = b"GGUF" + struct.pack("<IQQ", 3, len(weights), len(fields)), b""
    for name, value in fields.items():
        kind, encoded = encode(value)
        head += encode(name)[1] + struct.pack("<I", kind) + encoded
    for name, shape, values in weights:
        head += encode(name + ".weight")[1] + struct.pack(
            f"<I{len(shape)}QIQ", len(shape), *shape, 0, len(data)
        )
        data += array.array("f", values).tobytes()  # always a multiple of the alignment, 32
    with open(path, "wb") as file:
        file.write(head + bytes(-len(head) % 32) + data)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("output")
    parser.add_argument(
        "texts",
        nargs="+",
        type=argparse.FileType(encoding="utf-8"),
        help="files whose words become the vocabulary",
    )
    parser.add_argument("--words", type=int, default=20, help="tokens of a reply")
    parser.add_argument("--think", type=int, default=0, help="tokens of reasoning before it")
    parser.add_argument(
        "--call", help='a tool call, such as {"name": "lookup", "arguments": {"sku": "A-19"}}'
    )
    parser.add_argument(
        "--call-share", type=float, default=0.5, help="the share of replies that are that call"
    )
    parser.add_argument(
        "--strict", action="store_true", help="the template rejects roles that do not alternate"
    )
    parser.add_argument(
        "--template",
        type=argparse.FileType(encoding="utf-8"),
        help="a Jinja chat template instead of the built-in one",
    )
    options = parser.parse_args()
    template = (
        options.template.read() if options.template else ALTERNATION * options.strict + TEMPLATE
    )
    call = ["<tool_call>", f"\n{options.call}\n", "</tool_call>"] if options.call else []
    specials = ["<think>", "</think>", *call, *re.findall(r"<\|\w+\|>|\[/?[A-Z_]{4,}\]", template)]
    tokens, words = vocabulary(" ".join(file.read() for file in options.texts), specials)
    fields = {
        "general.architecture": "llama",
        "general.name": "tiny",
        "general.file_type": 0,
        "llama.context_length": 262144,
        "llama.embedding_length": WIDTH,
        "llama.feed_forward_length": WIDTH,
        "llama.block_count": 1,
        "llama.attention.head_count": 1,
        "llama.attention.head_count_kv": 1,
        "llama.attention.layer_norm_rms_epsilon": 1e-6,
        "llama.rope.dimension_count": WIDTH,
        "llama.vocab_size": len(tokens),
        "tokenizer.ggml.model": "llama",
        "tokenizer.ggml.tokens": list(tokens),
        "tokenizer.ggml.token_type": [kind for kind, _ in tokens.values()],
        "tokenizer.ggml.scores": [float(score) for _, score in tokens.values()],
        "tokenizer.ggml.unknown_token_id": 0,
        "tokenizer.ggml.bos_token_id": 1,
        "tokenizer.ggml.eos_token_id": 2,
        "tokenizer.ggml.add_space_prefix": False,
        "tokenizer.chat_template": template,
    }
    write(options.output, fields, list(tensors(tokens, script(words, options, call))))


if __name__ == "__main__":
    main()
