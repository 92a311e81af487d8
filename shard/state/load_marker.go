package state

import (
	"bytes"
	"encoding/json"
)

// LoadField is the only field in the metadata of a context that is being restored (Load.Marker).
const LoadField = "fastpaca_restoring"

// IsLoading reports whether a soft deletion and metadata are the placeholders of an unfinished
// Load. The metadata may be respelled, as by Postgres.
func IsLoading(deleted bool, metadata []byte) bool {
	if !deleted || !bytes.Contains(metadata, []byte(LoadField)) {
		return false
	}
	var fields map[string]string
	err := json.Unmarshal(metadata, &fields)
	return err == nil && len(fields) == 1 && fields[LoadField] != ""
}
