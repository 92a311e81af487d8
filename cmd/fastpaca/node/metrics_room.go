package node

import (
	"syscall"

	"github.com/fastpaca/context-store/internal/ops"
)

// roomMetrics writes how much room memory and disk have, so that alerts need no copy of the
// settings: appends are refused when fastpaca_shard_state_bytes reaches the limit, or when the disk
// is full.
func roomMetrics(m *ops.MetricsWriter, cfg *settings) {
	if cfg.memory.Messages() > 0 {
		m.Gauge("fastpaca_shard_state_limit_bytes", "Value of fastpaca_shard_state_bytes at which appends get 503 storage_full.",
			float64(cfg.memory.Active()))
	}
	var fs syscall.Statfs_t
	if err := syscall.Statfs(cfg.dataDir, &fs); err != nil {
		return // an alert on a missing series is better than one on a wrong number
	}
	block := statfsUnit(&fs)
	m.Gauge("fastpaca_disk_size_bytes", "Size of the file system that has the data directory.", float64(fs.Blocks)*block)
	m.Gauge("fastpaca_disk_free_bytes", "Bytes that this process may still write to the data directory.", float64(fs.Bavail)*block)
}
