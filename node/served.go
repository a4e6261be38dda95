package node

import (
	"choir.example/model/data"
	"choir.example/node/internal/releases"
)

// SavedSchemas returns the schemas of the releases that a stopped node will serve when it starts.
// It is for Tables.SetServed.
func SavedSchemas(cfg Config) []*data.Schema {
	if cfg.HTTP == "" && !cfg.InProcess {
		return nil
	}
	return releases.SavedSchemas(releases.Config{Dir: cfg.Dir, Models: cfg.models()})
}

// servedSchemas returns the schemas of the releases in use.
func (n *Node) servedSchemas() (all []*data.Schema) {
	for _, used := range n.server.InUse() {
		if m, _ := n.server.Model(used.Name); m != nil {
			all = append(all, m.Schema)
		}
	}
	return all
}
