package node

import (
	"maps"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/node/internal/releases"
)

// savedSchemas returns the schemas of the releases that a stopped node will serve when it starts.
// It reads the releases from the node's directory. While the node is stopped, use it as the source
// of schemas for Tables.SetServed.
func savedSchemas(cfg Config) []*schemas.Schema {
	if cfg.HTTP == "" && !cfg.InProcess {
		return nil
	}
	return sortedByModel(releases.SavedSchemas(releases.Config{Dir: cfg.Dir, Models: cfg.models()}))
}

// servedSchemas returns the schemas of the served releases.
func (n *Node) servedSchemas() []*schemas.Schema { return sortedByModel(n.schemasByModel()) }

// schemasByModel returns the schemas of the served releases, or of a stopped node's saved ones.
func (n *Node) schemasByModel() map[string]*schemas.Schema {
	if n.server == nil {
		return releases.SavedSchemas(n.releases.Config)
	}
	all := map[string]*schemas.Schema{}
	for _, used := range n.server.InUse() {
		if m, _ := n.server.Model(used.Name); m != nil {
			all[used.Name] = m.Schema
		}
	}
	return all
}

func sortedByModel(byModel map[string]*schemas.Schema) (all []*schemas.Schema) {
	for _, name := range slices.Sorted(maps.Keys(byModel)) {
		all = append(all, byModel[name])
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
