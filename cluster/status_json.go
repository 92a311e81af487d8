package cluster

import "github.com/fastpaca/context-store/shard"

// clusterStatus is the response to GET /v1/cluster. The schema Cluster in httpd/openapi.json explains
// its fields. A list without omitempty must not be nil, since clients expect no null there.
type clusterStatus struct {
	Node            string         `json:"node"`
	Version         string         `json:"version"`
	Ready           bool           `json:"ready"`
	Reason          string         `json:"reason,omitempty"`
	ClusterID       string         `json:"cluster_id"`
	Coordinator     *string        `json:"coordinator"`
	MapVersion      uint64         `json:"map_version"`
	CanLose         string         `json:"can_lose,omitempty"`
	Rules           upgradeStatus  `json:"rules"`
	Standby         string         `json:"standby,omitempty"`
	LastBackupAt    string         `json:"last_backup_at,omitempty"`
	Index           *indexStatus   `json:"index,omitempty"`
	Faults          []shard.Fault  `json:"faults,omitempty"`
	CorruptContexts []string       `json:"corrupt_contexts,omitempty"`
	Nodes           []nodeStatus   `json:"nodes"`
	Shards          shardsStatus   `json:"shards"`
	Moves           []moveStatus   `json:"moves"`
	Leaders         []leaderStatus `json:"leaders"`
}

type upgradeStatus struct {
	InForce  uint32           `json:"in_force"`
	Newest   uint32           `json:"newest"`
	WaitsFor []obstacleStatus `json:"waits_for"`
}

type obstacleStatus struct {
	Node   *string `json:"node"`
	Reason string  `json:"reason"`
}

type indexStatus struct {
	Contexts         uint64 `json:"contexts"`
	Bytes            uint64 `json:"bytes"`
	MemoryLimitBytes int64  `json:"memory_limit_bytes"`
	Full             bool   `json:"full"`
}

type nodeStatus struct {
	Name         string   `json:"name"`
	ID           uint64   `json:"id"`
	Address      string   `json:"address"`
	Zone         string   `json:"zone,omitempty"`
	Self         bool     `json:"self"`
	State        string   `json:"state"`
	Alive        bool     `json:"alive"`
	Unfit        string   `json:"unfit,omitempty"`
	DrainWarning string   `json:"drain_warning,omitempty"`
	Rejected     string   `json:"rejected,omitempty"`
	Warnings     []string `json:"warnings,omitempty"`
	Incarnation  string   `json:"incarnation"`
	Replicas     int      `json:"replicas"`
	Leading      int      `json:"leading"`
	Lag          uint64   `json:"lag"`
	Stopped      []uint32 `json:"stopped"`
}

type shardsStatus struct {
	Count      int    `json:"count"`
	WithLeader int    `json:"with_leader"`
	Moving     int    `json:"moving"`
	MaxLag     uint64 `json:"max_lag"`
}

type moveStatus struct {
	Shard uint32    `json:"shard"`
	From  []*string `json:"from"`
	To    []*string `json:"to"`
}

type leaderStatus struct {
	Shard    uint32    `json:"shard"`
	Leader   *string   `json:"leader"`
	Replicas []*string `json:"replicas"`
	Term     uint64    `json:"term"`
	Applied  uint64    `json:"applied"`
	Lag      uint64    `json:"lag"`
}
