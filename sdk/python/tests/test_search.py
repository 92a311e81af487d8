"""What a search box needs."""

import unittest
import uuid
from datetime import date, datetime, timezone
from typing import Any

from stage import URLS, Scripted, hello

from fastpaca import Client, FastpacaError


class Search(unittest.TestCase):
    def test_prefix_period_and_limit(self) -> None:
        with Client(URLS) as client:
            chat = client.context(str(uuid.uuid4()))
            messages = [{"id": name, "role": "user", "content": "Kubernetes"} for name in "ab"]
            chat.append_all(messages, create=True)

            def ids(**options: Any) -> list[str]:
                hits = client.search(context=chat.id, **options)["hits"]
                return [hit["message_id"] for hit in hits]

            self.assertEqual(ids(query="kuber*", per_context=1), ["b"])
            self.assertEqual(ids(after=datetime(2020, 1, 1, tzinfo=timezone.utc)), ["b", "a"])
            self.assertEqual(ids(query="kuber*", before=date(2020, 1, 1)), [])

    def test_older_server(self) -> None:
        error = {"error": "invalid_query", "message": 'unknown parameter "per_context"; supported'}
        for response in (
            hello(error, "400 Bad Request"),
            hello({"hits": []}, "200 OK", "X-Fastpaca-Ignored: x, per_context"),
        ):
            with Scripted(response) as server, Client(server.address) as client:
                self.assertRaisesRegex(FastpacaError, "upgrade the server", client.search, "kuber*")
