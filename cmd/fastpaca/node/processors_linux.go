package node

import "github.com/tklauser/numcpus"

// machineProcessors is how many processors the machine has, whatever part of them this process may use; 0 means unknown.
func machineProcessors() int {
	online, _ := numcpus.ListOnline() // GetOnline would count only those of this process
	return len(online)
}
