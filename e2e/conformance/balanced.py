"""A client for TestClientsBehindABalancer, like balanced.js."""

import sys

from fastpaca import Client, FastpacaError

chat = Client().get_or_create("python")
for line in sys.stdin:
    try:
        chat.append({"role": "user", "content": line.strip()})
        chat.window()
        print("ok", flush=True)
    except FastpacaError as error:
        print(repr(error), flush=True)
