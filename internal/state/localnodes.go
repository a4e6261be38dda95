package state

import "slices"

// Whoever runs a coordinator can read the rows of the nodes in its directory, and subtract their
// values from a masked sum. Such local nodes therefore count as unmasked reporters on every table.

// noteLocalNodes records that the given nodes are local.
func (t *transition) noteLocalNodes(nodes []string) error {
	for _, name := range nodes {
		if err := CheckName("node", name); err != nil {
			return err
		}
	}
	t.Local = slices.Compact(slices.Sorted(slices.Values(slices.Concat(t.Local, nodes))))
	return nil
}

// LocalNodes returns the nodes whose rows are or were in a coordinator's own directory.
func (s *State) LocalNodes() map[string]bool { return s.withSuccessions(s.Local) }

// LocalAmongOthers is like LocalNodes, but returns nil if the federation has no other nodes.
func (s *State) LocalAmongOthers() map[string]bool {
	if len(s.Local) == 0 {
		return nil
	}
	local := s.LocalNodes()
	for name, n := range s.Nodes {
		if !n.Revoked && !local[name] {
			return local
		}
	}
	return nil
}

// OrAreLocal returns a clause for a message about unmasked reporters, or "" if none of them is
// local.
func (s *State) OrAreLocal() string {
	if len(s.LocalAmongOthers()) == 0 {
		return ""
	}
	return " or run in the coordinator's own directory"
}
