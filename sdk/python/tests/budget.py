"""A tool loop that outgrows its budget several times, and the check of the prompts that it made."""

import hashlib
import json
import unittest
import uuid

from stage import URLS

from fastpaca import Client

BUDGET = 3000
STEPS = 60
QUESTIONS = ["Check all shelves.", "Read this: " + "word " * 2 * BUDGET, "Thanks."]


def shelf(n: int) -> str:
    """Says what is on a shelf."""
    # The kinds of text differ widely in their characters per token.
    texts = [
        "There are seventeen pieces on this shelf. " * 20,
        json.dumps([{"sku": f"A-{at}", "count": at * n} for at in range(20)]),
        hashlib.sha512(bytes(n)).hexdigest() * 2,
        "货架上有十七件商品" * 20,
    ]
    return f"Shelf {n}: {texts[n % 4]}"


def check_prompts(test: unittest.TestCase, prompts: list[list[str]]) -> None:
    """Checks the prompts of the loop and of the other two questions."""
    test.assertEqual(len(prompts), STEPS + len(QUESTIONS))
    with Client(URLS) as client:
        scratch = client.context(uuid.uuid4())
        texts = {text for prompt in prompts for text in prompt}
        scratch.append_all([{"role": "user", "content": text} for text in texts], create=True)
        tokens = {message["content"]: message["token_count"] for message in scratch.messages()}
    sizes = [sum(tokens[text] for text in prompt) for prompt in prompts]

    cuts = 0
    for step in range(1, STEPS + 1):
        test.assertLessEqual(sizes[step], BUDGET, f"step {step}")
        test.assertIn(QUESTIONS[0], prompts[step])
        test.assertEqual(prompts[step][-1], shelf(step))
        cuts += prompts[step][: len(prompts[step - 1])] != prompts[step - 1]
    test.assertGreater(max(sizes[:STEPS]), BUDGET / 2, "the budget is used")
    test.assertTrue(0 < cuts < STEPS / 2, f"{cuts} steps have missed the prompt cache")
    test.assertEqual([prompt[-1] for prompt in prompts[-2:]], QUESTIONS[1:])
    test.assertLessEqual(sizes[-1], BUDGET, "after the large message")
