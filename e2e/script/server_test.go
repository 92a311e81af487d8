package script

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestClusterLosesANode writes at each node of a cluster, while another one is dead.
func TestClusterLosesANode(t *testing.T) {
	cluster := NewCluster(t, 3)
	require.NoError(t, cluster.Start(nil))
	for dead := range cluster.URLs {
		cluster.Kill(dead)
		alive := cluster.URLs[(dead+1)%3]
		require.Eventually(t, func() bool {
			r, err := http.NewRequest(http.MethodPut, alive+"/v1/contexts/chat", strings.NewReader("{}"))
			require.NoError(t, err)
			answer, err := http.DefaultClient.Do(r)
			if err != nil {
				return false
			}
			_ = answer.Body.Close()
			return answer.StatusCode < 300
		}, startTimeout, startTimeout/1000)
		_, err := http.Get(cluster.URLs[dead] + "/health/live")
		require.Error(t, err, "the node answers")
		require.NoError(t, cluster.Start(nil, dead))
	}
}
