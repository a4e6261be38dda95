package model

import (
	"cmp"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/model/internal/families"
)

// TreesName names the architecture of gradient-boosted trees; see docs/reference/trees.md.
const TreesName = families.TreesKind

// familyLayer is the layer that the architecture's name and its keys stand for, if the name is a
// family's.
func (a Architecture) familyLayer() LayerSpec {
	return LayerSpec{Kind: a.Name, Trees: a.Trees, Depth: a.Depth, Bins: a.Bins, Rate: a.Rate,
		LeafRows: a.LeafRows}
}

// withTrees replaces the name trees by their layer for a schema. It leaves what checkTrees refuses.
func (a Architecture) withTrees(s *schemas.Schema) Architecture {
	if a.Name != TreesName || a.Layers != nil || a.Hidden != nil || s == nil || s.Bins() == nil ||
		families.CheckTrees(a.familyLayer()) != nil {
		return a
	}
	layer, loss := families.TreesLayer(a.familyLayer(), s)
	a.Name, a.Trees, a.Depth, a.Bins, a.Rate, a.LeafRows = "", 0, 0, 0, 0, 0
	a.Layers, a.Loss = []LayerSpec{layer}, cmp.Or(a.Loss, loss)
	return a
}

// checkTrees returns an error if the architecture still has the name or the keys of trees.
func (a Architecture) checkTrees() error {
	switch {
	case a.Name != TreesName && (a.Trees != 0 || a.Depth != 0 || a.Bins != 0 || a.Rate != 0):
		return setting.Errorf("architecture", ": trees, depth, bins and rate are for name: trees")
	case a.Name != TreesName && a.LeafRows != 0:
		return setting.Errorf("architecture.leaf_rows", " is for name: trees")
	case a.Name != TreesName:
		return nil
	case a.Hidden != nil:
		return setting.Errorf("architecture.hidden", " is for mlp and wide-deep, not for %q", a.Name)
	}
	return cmp.Or(setting.In("architecture", families.CheckTrees(a.familyLayer())),
		setting.Errorf("architecture.name",
			" is trees, which read only the columns of a schema, as bins; use a neural network here"))
}
