"""What a search box needs."""

import unittest
import uuid
from datetime import date, datetime, timezone
from typing import Any

from stage import URLS

from fastpaca import Client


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
