"""The fields of a stored message that the server owns."""

#: These have the server's value, whatever a writer has sent.
ASSIGNED_FIELDS = ("seq", "inserted_at")
#: A writer may give the count.
SERVER_FIELDS = (*ASSIGNED_FIELDS, "token_count")
