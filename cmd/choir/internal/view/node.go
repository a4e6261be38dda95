package view

import choirv1 "choir.example/proto/choir/v1"

// NodeState returns withdrawn, revoked, present, resting or away.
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

// MaxNamedNodes is how many nodes a line of text names.
const MaxNamedNodes = 10
