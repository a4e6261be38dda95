package view

import choirv1 "choir.example/proto/choir/v1"

// NodeState returns a node's state: "withdrawn", "revoked", "present", "resting" (outside its
// training hours) or "away".
func NodeState(n *choirv1.NodeStatus) string {
	switch {
	case n.Withdrawn:
		return "withdrawn"
	case n.Revoked:
		return "revoked"
	case n.Present:
		return "present"
	case n.Resting:
		return "resting"
	}
	return "away"
}

// MaxNamedNodes is the maximum number of node names to list in one line of output.
const MaxNamedNodes = 10
