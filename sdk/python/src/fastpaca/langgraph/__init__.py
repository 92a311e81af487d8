"""A LangGraph checkpoint saver that stores each message once, as a message of a conversation.

    from fastpaca.langgraph import FastpacaSaver

    graph = builder.compile(checkpointer=FastpacaSaver())

docs/langgraph-reference.md in the repository describes the stored format. In reading order:

    _saver       LangGraph's interface, and the window hook
    _checkpoint  writes one checkpoint
    _thread      the cached state of one thread, and the writes to it
    _live        the edits that make the live view equal to the messages channel (pure)
    _records     the records of one write (pure)
    _reader      reads checkpoints back
    _values      takes message lists out of values, and puts them back (pure)
    _messages    converts between LangChain messages and stored messages (pure)
    _window      returns the window as LangChain messages
    _middleware  the window hook for LangChain's create_agent
"""

from ._saver import FastpacaSaver

__all__ = ["FastpacaSaver"]
