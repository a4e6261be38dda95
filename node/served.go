package node

import (
	"maps"
	"slices"

	"choir.example/internal/data/schemas"
	"choir.example/model"
	"choir.example/node/internal/inference"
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

// personalModel returns a served release's personal model, or nil if it has none.
func (n *Node) personalModel(release *model.Model) inference.PersonalModel {
	if own := n.adapter.Of(release); own != nil {
		return own
	}
	return nil
}
