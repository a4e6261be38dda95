package model

import (
	"cmp"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/model/internal/families"
)

// TreesName is the architecture name of gradient-boosted trees; see docs/reference/trees.md.
const TreesName = families.TreesKind

// familyLayer converts the architecture's name and tree settings to a single layer. The result is
// meaningful only for a model that is represented as one layer, such as "trees".
func (a Architecture) familyLayer() LayerSpec {
	return LayerSpec{Kind: a.Name, Trees: a.Trees, Depth: a.Depth, Bins: a.Bins, Rate: a.Rate,
		LeafRows: a.LeafRows}
}

// withTrees replaces the architecture name "trees" and its settings with an explicit layer that
// fits the schema. It returns the architecture unchanged if it has another name or invalid tree
// settings. checkTrees reports invalid settings later.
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

// checkTrees explains why withTrees could not convert the architecture to a layer of trees. A
// successful conversion clears the name "trees" and all tree settings, so checkTrees returns an
// error if any of them is still set.
func (a Architecture) checkTrees() error {
	switch {
	case a.Name != TreesName && (a.Trees != 0 || a.Depth != 0 || a.Bins != 0 || a.Rate != 0):
		return setting.Errorf("architecture", ": trees, depth, bins and rate require name: trees")
	case a.Name != TreesName && a.LeafRows != 0:
		return setting.Errorf("architecture.leaf_rows", " requires name: trees")
	case a.Name != TreesName:
		return nil
	case a.Hidden != nil:
		return setting.Errorf("architecture.hidden", " applies only to mlp and wide-deep, not to %q",
			a.Name)
	}
	return cmp.Or(setting.In("architecture", families.CheckTrees(a.familyLayer())),
		setting.Errorf("architecture.name",
			" is trees, but trees require tabular data with a schema whose columns can be binned; use a "+
				"neural network for this data"))
}
