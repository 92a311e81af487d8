package history

// OldestFile returns the path of a shard's oldest file, or "" if it has none. Any goroutine.
func (d *Idle) OldestFile(shard uint32) string {
	files := d.list(shard)
	if len(files) == 0 {
		return ""
	}
	return files[0].path
}
