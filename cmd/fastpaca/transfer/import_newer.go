package transfer

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

// A file is a picture of the past. An import adds what the store lacks, but undoes nothing that has happened
// in the store since: a purge, a transfer, the end of a share link or of a TTL, a deletion or a restore.

// purgedAt returns the time of the newest purge of a context with this id or of a message in it, or "".
func (a *transferAPI) purgedAt(ctx context.Context, id string) (string, error) {
	body, err := a.get(ctx, shardOf(id), contextPath(id)+"/erasure")
	if isStatus(err, http.StatusNotFound) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	var receipt struct {
		PurgedAt string `json:"purged_at"`
	}
	if err := json.Unmarshal(body, &receipt); err != nil {
		return "", fmt.Errorf("a receipt cannot be read: %w", err)
	}
	return receipt.PurgedAt, nil
}

// isErasedOnRequest reports whether the receipt of an id is that of a purge which a client has asked for, and not of retention.
func (a *transferAPI) isErasedOnRequest(ctx context.Context, id string) (bool, error) {
	_, err := a.get(ctx, shardOf(id), contextPath(id)+"/erasure?requested=true")
	if isStatus(err, http.StatusNotFound) {
		return false, nil
	}
	return err == nil, err
}

// isLater compares two times in RFC 3339. A missing one is the earliest.
func isLater(a, b string) bool {
	x, _ := time.Parse(time.RFC3339, a)
	y, _ := time.Parse(time.RFC3339, b)
	return x.After(y)
}

// wasErased reports whether the context of the file has been purged in the store, and --context does not name it.
func (t *target) wasErased() bool {
	if t.purgedAt == "" || t.hasExpired || t.m.only != nil {
		return false
	}
	// The file has a later chat with that id, such as a phone number. Other formats have no reliable times.
	if !t.foreign && isLater(t.entry.CreatedAt, t.purgedAt) {
		return false
	}
	if t.there == nil {
		return true
	}
	// The id may have a new chat. A context that is older than its receipt has only lost messages, or was brought back by name.
	isSame := t.there.CreatedAt == t.entry.CreatedAt
	isOlder := isLater(t.purgedAt, t.there.CreatedAt)
	// Within one millisecond the order is unknown. Only a context with messages can have lost one, and the import compares them.
	mayBeOlder := t.there.LastSeq > 0 && !isLater(t.there.CreatedAt, t.purgedAt)
	return !isSame && !isOlder && !mayBeOlder
}

// isFileNewer reports whether the settings of an export are to replace those of an existing context.
func (t *target) isFileNewer() bool {
	there := t.there
	have, want := metadataTexts(there.Metadata), metadataTexts(t.entry.Metadata)
	// Such a context was created for the import, by one that was interrupted, or by an application that opens the chat.
	isBlank := there.LastSeq == 0 && there.MetadataVersion == 0 && (there.CreatedAt != t.entry.CreatedAt || len(want) > len(have))
	for name, value := range have {
		wanted, isInFile := want[name]
		isBlank = isBlank && isInFile && wanted == value
	}
	return isBlank || isLater(t.entry.UpdatedAt, there.UpdatedAt)
}

// isStoreNewer reports whether the context has changed in the store since the export. An interrupted import is
// such a change too.
func (t *target) isStoreNewer() bool {
	return t.there != nil && !t.foreign && isLater(t.there.UpdatedAt, t.entry.UpdatedAt)
}

// keepSettings is settle for a context of an export that is not older in the store. Only the flags apply.
func (t *target) keepSettings(ctx context.Context) error {
	isOther := t.there.CreatedAt != t.entry.CreatedAt && t.has() == 0
	if isOther && t.entry.LastSeq > 0 && !bytes.Equal(t.there.Metadata, t.entry.Metadata) {
		return fmt.Errorf("a newer context with other metadata has this id; nothing was overwritten. To keep both, %s", t.conflictAdvice())
	}
	stored := *t.there
	if err := t.m.settings.apply(&stored); err != nil {
		return err
	}
	t.keptNewer = !stored.configuredLike(t.entry)
	return t.update(ctx)
}

// hasMovedOn reports whether the store's messages have changed since the export. The file's edits and summary
// are then out of date, and the summary may quote a text that was deleted or purged.
func (t *target) hasMovedOn() bool {
	if !t.isStoreNewer() || t.has() < t.entry.LastSeq {
		return false
	}
	hasOwnEdits := t.there.Edited && !bytes.Equal(t.there.Edits, t.entry.Edits)
	return t.has() > t.entry.LastSeq || hasOwnEdits || isLater(t.purgedAt, t.entry.UpdatedAt) && t.m.only == nil
}

// wasRestored reports whether a context that is deleted in the file has been restored in the store since. It might
// instead be the copy of an import that was interrupted just before the deletion.
func (t *target) wasRestored() bool {
	if !t.isStoreNewer() || t.has() < t.entry.LastSeq {
		return false
	}
	if t.there.Restored {
		return true
	}
	// A restore under 0.13 has left no mark. A copy has one version for each batch, and most originals have more.
	written := t.batchCount
	if t.entry.Edits != nil {
		written++
	}
	isOriginal := t.there.Version >= t.entry.Version && t.there.Version > written
	return t.keptNewer || t.hasMovedOn() || isOriginal
}
