package localnode

import (
	"cmp"

	"choir.example/node"
)

// AllowMoved returns a Flag that also selects a node that a move has stopped. It is for commands
// that complete the move or rescue the rows. Other changes would never reach the new machine.
func (n Flag) AllowMoved() Flag {
	n.allowMoved = true
	return n
}

// MovedTo returns the selected node's successor, or "" if it is not known to have moved.
func (n Flag) MovedTo() string {
	file, err := n.findConfig()
	if err != nil {
		return ""
	}
	return file.MovedTo()
}

// MovedTo returns the name of the node's successor, or "" if it is not known to have moved.
func (f File) MovedTo() string {
	if m, _ := node.ReadMove(f.Dir); m.IsOutgoing() {
		return m.To
	}
	return ""
}

func (n Flag) checkNotMoved(file File) error {
	if n.allowMoved {
		return nil
	}
	m, err := node.ReadMove(file.Dir)
	return cmp.Or(err, m.Err())
}
