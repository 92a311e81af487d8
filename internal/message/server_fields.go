package message

import "slices"

// These are the fields of a stored message that the server owns. Only the parser of a write and the state
// machine, which read and write each one, name them again. Callers must not change the lists.
var (
	// AssignedFields have the server's value, whatever a writer has sent.
	AssignedFields = []string{"seq", "inserted_at"}
	// ServerFields also has the count, which a writer may give.
	ServerFields = slices.Concat(AssignedFields, []string{"token_count"})
	// StoreFields also has the metadata, which the server adds if it is missing. No provider gets any of them.
	StoreFields = slices.Concat(ServerFields, []string{"metadata"})
)
