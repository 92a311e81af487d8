"""Prints the methods of classes of the Python client, one per line: class, call, docstring.

The arguments are pairs of a file and a class in it.
"""

import ast
import sys
from pathlib import Path


def describe(arguments: ast.arguments) -> str:
    """Returns the parameters. Those that a caller may leave out end in "="."""
    positional = [a.arg for a in arguments.posonlyargs + arguments.args][1:]
    required = len(positional) - len(arguments.defaults)
    names = positional[:required] + [f"{name}=" for name in positional[required:]]
    if arguments.vararg:
        names.append(f"*{arguments.vararg.arg}")
    names += [f"{a.arg}=" for a in arguments.kwonlyargs]
    if arguments.kwarg:
        names.append(f"**{arguments.kwarg.arg}")
    return ", ".join(names)


def print_class(file: str, name: str) -> None:
    module = ast.parse(Path(file).read_text(encoding="utf-8"))
    cls = next(c for c in module.body if isinstance(c, ast.ClassDef) and c.name == name)
    for method in cls.body:
        if not isinstance(method, ast.FunctionDef | ast.AsyncFunctionDef):
            continue
        # Decorators mark overloads and properties.
        if method.name.startswith("_") or method.decorator_list:
            continue
        docstring = " ".join((ast.get_docstring(method) or "").split())
        print(name, f"{method.name}({describe(method.args)})", docstring, sep="\t")


if __name__ == "__main__":
    for file, name in zip(sys.argv[1::2], sys.argv[2::2], strict=True):
        print_class(file, name)
