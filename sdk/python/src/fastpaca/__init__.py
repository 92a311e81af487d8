"""The client of Fastpaca Context Store.

    from fastpaca import Client

    chat = Client().get_or_create("chat-1")
    chat.append({"role": "user", "content": "Is the A-19 in stock?"})
    messages = chat.window(format="openai")["messages"]

`AsyncClient` has the same calls for asyncio.
"""

from ._client import AsyncClient
from ._context import AsyncContext
from ._draft import AsyncDraft
from ._sync import Client, Context, Draft, Reader
from ._version import VERSION as __version__
from .errors import FastpacaError, FastpacaWarning

__all__ = [
    "AsyncClient",
    "AsyncContext",
    "AsyncDraft",
    "Client",
    "Context",
    "Draft",
    "FastpacaError",
    "FastpacaWarning",
    "Reader",
    "__version__",
]
