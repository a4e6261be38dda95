package rounds

import (
	"fmt"

	"choir.example/coordinator/internal/presence"
	"choir.example/internal/protocol"
	"choir.example/internal/state"
)

// commonProtocol returns the value of OpenRound.node_protocol for a round that may invite the given
// nodes.
func commonProtocol(s *state.State, all presence.Statuses, nodes []string) uint32 {
	common := s.Speaks()
	for _, name := range nodes {
		common = min(common, all[name].Protocol)
	}
	if !protocol.RoundProtocols.In(common) {
		return 0
	}
	return common
}

// CheckProtocol returns an error if a node's protocol version (`speaks`) is older than the floor, or
// than the version that a job or its round needs. A node of unknown version has 0, and passes.
func CheckProtocol(needs, speaks uint32) error {
	needs = max(needs, protocol.Floor)
	if speaks == 0 || speaks >= needs {
		return nil
	}
	return fmt.Errorf("the node supports protocol version %d, but the job needs protocol version "+
		"%d; upgrade choir on the node", speaks, needs)
}
