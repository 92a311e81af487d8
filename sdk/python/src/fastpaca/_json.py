"""Encodes request bodies, including the objects that provider SDKs return."""

from __future__ import annotations

import base64
import dataclasses
import datetime
import decimal
import enum
import io
import json
import sys
import uuid
from collections.abc import Mapping, Sequence, Set
from typing import Any


def encode(body: object) -> bytes:
    """Returns compact JSON in UTF-8."""
    try:
        return _dumps(body, ensure_ascii=False).encode()
    except UnicodeEncodeError:  # a lone surrogate: JSON can carry it as an escape, UTF-8 cannot
        return _dumps(body, ensure_ascii=True).encode()


def plain(value: object) -> Any:
    """Returns a copy that consists of JSON types only."""
    return json.loads(_dumps(value, ensure_ascii=False))


def _dumps(body: object, *, ensure_ascii: bool) -> str:
    return json.dumps(
        body, ensure_ascii=ensure_ascii, allow_nan=False, separators=(",", ":"), default=_convert
    )


def _convert(value: Any) -> object:
    """Converts one level of a value that the json module does not know."""
    if isinstance(value, bytes | bytearray | memoryview):
        return base64.b64encode(bytes(value)).decode()  # as in Bedrock's and Gemini's HTTP APIs
    if isinstance(value, io.IOBase):  # pydantic would turn it into a list of its lines
        raise TypeError("cannot send an open file; pass its bytes, as in file.read()")
    if isinstance(value, uuid.UUID | decimal.Decimal):
        return str(value)
    if isinstance(value, datetime.date | datetime.time):
        return value.isoformat()
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, Mapping):
        return dict(value)
    if isinstance(value, Sequence | Set):
        return list(value)
    if not isinstance(value, type):
        if dataclasses.is_dataclass(value):
            return _dataclass(value)
        if hasattr(value, "model_dump") or hasattr(value, "__fields_set__"):
            return _model(value)
    # Models may hold types such as URLs. pydantic is loaded then, and knows their JSON form.
    if core := sys.modules.get("pydantic_core"):
        return core.to_jsonable_python(value, fallback=_reject)
    return _reject(value)


def _reject(value: object) -> object:
    raise TypeError(
        f"cannot send a {type(value).__name__} as JSON; "
        "convert it to a dict, a dataclass or a pydantic model"
    )


def _dataclass(value: Any) -> dict[str, object]:
    """Returns the fields, without optional ones that are None."""
    return {
        field.name: getattr(value, field.name)
        for field in dataclasses.fields(value)
        if field.default is not None or getattr(value, field.name) is not None
    }


def _model(value: Any) -> object:
    """Returns a pydantic model under its wire names, without the None of fields never set.

    Providers reject such nulls, as in {"type": "reasoning", "status": null}. exclude_unset alone
    would also drop defaults such as role="user", and exclude_none an explicit content=None.
    """
    dump = value.model_dump if hasattr(value, "model_dump") else value.dict  # pydantic 1
    # The OpenAI and Anthropic SDKs list client-side fields, such as parsed_output, here.
    options = {"by_alias": True, "exclude": getattr(value, "__api_exclude__", None)}
    return _merge(dump(exclude_none=True, **options), dump(exclude_unset=True, **options))


def _merge(base: Any, given: Any) -> object:
    """Adds to `base` the fields that only `given` has, at any depth."""
    if isinstance(base, dict) and isinstance(given, dict):
        return {**base, **{name: _merge(base.get(name), item) for name, item in given.items()}}
    if isinstance(base, list) and isinstance(given, list) and len(base) == len(given):
        return [_merge(*pair) for pair in zip(base, given, strict=True)]
    return given
