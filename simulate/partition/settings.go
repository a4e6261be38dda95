package partition

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"choir.example/internal/config/nearest"
	"choir.example/internal/config/setting"
)

// Settings select a kind of partition and its parameters, as in the partition section of an
// experiment file. A zero field selects the default. Setting a parameter that the kind does not
// support is an error.
type Settings struct {
	// Kind of partition, one of Kinds. The default is iid.
	Kind string `json:"kind,omitempty" yaml:"kind"`
	// Number of nodes. The default is 10. The "column" and "natural" partitions default to one node
	// per distinct value.
	Nodes int `json:"nodes,omitempty" yaml:"nodes" usual:"10, or one node per distinct value"`

	// For the "shards" partition: the number of shards per node. The default is 2.
	Shards int `json:"shards,omitempty" yaml:"shards" usual:"2"`
	// For the "labels" partition: the number of labels per node. The default is 2.
	Labels int `json:"labels,omitempty" yaml:"labels" usual:"2"`
	// For the "dirichlet", "dirichlet-equal" and "quantity-dirichlet" partitions: the concentration
	// parameter. The default is 0.5.
	Alpha float64 `json:"alpha,omitempty" yaml:"alpha" usual:"0.5"`
	// For the "quantity-lognormal" partition: the standard deviation of the logarithm of a node's
	// size. The default is 1.
	Sigma float64 `json:"sigma,omitempty" yaml:"sigma" usual:"1" zero:"valid"`
	// For the "quantity-power-law" partition: the exponent. The default is 1.
	Exponent float64 `json:"exponent,omitempty" yaml:"exponent" usual:"1" zero:"valid"`
	// For the "dirichlet" and "quantity-…" partitions: the minimum number of examples per node. The
	// default is 10, or a quarter of the mean number per node if that is smaller.
	Least int `json:"least,omitempty" yaml:"least" usual:"10 or less"`
	// for the "column" partition: the column's name
	Column string `json:"column,omitempty" yaml:"column"`
	// For the "noise" partition: the variance of the noise on the last node. The default is 0.1.
	Variance float64 `json:"variance,omitempty" yaml:"variance" usual:"0.1" zero:"valid"`
}

// kindInfo describes a kind of partition.
type kindInfo struct {
	keys  []string // supported parameters, other than kind and nodes
	build func(s Settings) Partitioner
}

var kinds = map[string]kindInfo{
	"iid":     {nil, func(Settings) Partitioner { return IID{} }},
	autoKind:  {nil, func(Settings) Partitioner { return auto{} }},
	"natural": {nil, func(Settings) Partitioner { return Column{} }},
	"column":  {[]string{"column"}, func(s Settings) Partitioner { return Column{s.Column} }},
	"shards": {[]string{"shards"},
		func(s Settings) Partitioner { return Shards{cmp.Or(s.Shards, 2)} }},
	"labels": {[]string{"labels"},
		func(s Settings) Partitioner { return Labels{cmp.Or(s.Labels, 2)} }},
	"noise": {[]string{"variance"},
		func(s Settings) Partitioner { return noise{Variance: cmp.Or(s.Variance, .1)} }},
	"dirichlet": {[]string{"alpha", "least"}, func(s Settings) Partitioner {
		return dirichlet{cmp.Or(s.Alpha, .5), s.Least}
	}},
	"dirichlet-equal": {[]string{"alpha"},
		func(s Settings) Partitioner { return equalDirichlet{cmp.Or(s.Alpha, .5)} }},
	"quantity-dirichlet": {[]string{"alpha", "least"}, func(s Settings) Partitioner {
		return quantityDirichlet{cmp.Or(s.Alpha, .5), s.Least}
	}},
	"quantity-lognormal": {[]string{"sigma", "least"}, func(s Settings) Partitioner {
		return quantityLogNormal{cmp.Or(s.Sigma, 1), s.Least}
	}},
	"quantity-power-law": {[]string{"exponent", "least"}, func(s Settings) Partitioner {
		return quantityPowerLaw{cmp.Or(s.Exponent, 1), s.Least}
	}},
}

// defaultMinSize returns the minimum number of examples per node. It returns minSize if that is not
// 0.
//
// The default is 10, as in Li et al. 2022. A random partition of a small data set would almost
// never give every node that many. The default is therefore capped at a quarter of the mean number
// of examples per node.
func defaultMinSize(minSize, examples, nodes int) int {
	if minSize != 0 {
		return minSize
	}
	return min(10, max(1, examples/nodes/4))
}

// NeedsLabels reports whether the kind of partition divides the examples by class.
func (s Settings) NeedsLabels() bool {
	return slices.Contains([]string{"shards", "labels", "dirichlet", "dirichlet-equal"}, s.Kind)
}

// Kinds returns the sorted names of all kinds of partition.
func Kinds() []string { return slices.Sorted(maps.Keys(kinds)) }

// Partitioner returns the partition that the settings name.
func (s Settings) Partitioner() (Partitioner, error) {
	name := cmp.Or(s.Kind, "iid")
	k, ok := kinds[name]
	if !ok {
		return nil, setting.Errorf("partition.kind", " %.40q: %s", s.Kind, nearest.OneOf(s.Kind, Kinds()))
	}
	for _, f := range []struct {
		key string
		set bool
	}{
		{"shards", s.Shards != 0}, {"labels", s.Labels != 0}, {"alpha", s.Alpha != 0},
		{"sigma", s.Sigma != 0},
		{"exponent", s.Exponent != 0}, {"least", s.Least != 0}, {"column", s.Column != ""},
		{"variance", s.Variance != 0},
	} {
		if f.set && !slices.Contains(k.keys, f.key) {
			return nil, setting.Errorf("partition."+f.key, " does not apply to kind %s, only to %s", name,
				strings.Join(kindsWith(f.key), " and "))
		}
	}
	if name == "column" && s.Column == "" {
		return nil, setting.Errorf("partition.kind",
			" is column, so partition.column must be set to a column name")
	}
	return k.build(s), nil
}

// kindsWith returns the kinds that support a parameter.
func kindsWith(key string) (names []string) {
	for _, name := range Kinds() {
		if slices.Contains(kinds[name].keys, key) {
			names = append(names, name)
		}
	}
	return names
}
