package node

import (
	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/node/internal/releases"
)

// SavedSchemas returns the schemas of the releases that a stopped node will serve when it starts.
// It reads the releases from the node's directory. While the node is stopped, use it as the source
// of schemas for Tables.SetServed.
func SavedSchemas(cfg Config) []*schemas.Schema {
	if cfg.HTTP == "" && !cfg.InProcess {
		return nil
	}
	return releases.SavedSchemas(releases.Config{Dir: cfg.Dir, Models: cfg.models()})
}

// servedSchemas returns the schemas of the served releases.
func (n *Node) servedSchemas() (all []*schemas.Schema) {
	for _, used := range n.server.InUse() {
		if m, _ := n.server.Model(used.Name); m != nil {
			all = append(all, m.Schema)
		}
	}
	return all
}

// personalAdjuster returns a function that adjusts a served release's outputs with the node's
// personal model. It returns nil if there is no personal model for the release.
func (n *Node) personalAdjuster(release *model.Model) func([]schemas.Row, []float32) {
	if own := n.adapter.Of(release); own != nil {
		return own.Adjust
	}
	return nil
}
