package walfs

// BlockWriter is what a File may be, too: one that can write and sync in one operation.
type BlockWriter interface {
	// WriteBlocks is WriteAt and then Sync. p is whole blocks: its address and length, and off, are multiples of
	// DirectAlign. Nothing that WriteAt has written may wait for a Sync.
	//
	// done is false where it cannot be done so now. Each sector of p's place is then as it was or as p has it, and WriteAt of all
	// of p and Sync have to follow. After an error the rules of Sync's hold.
	WriteBlocks(p []byte, off int64) (done bool, err error)
}
