package partition

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"choir.example/internal/config/nearest"
	"choir.example/internal/config/setting"
)

// Settings name a partition and its parameters, as experiment files write them. The zero value of a
// field stands for its usual value. A parameter that the kind does not have is an error.
type Settings struct {
	// one of Kinds; usually iid
	Kind string `json:"kind,omitempty" yaml:"kind"`
	// usually 10; for column and natural, the number of values
	Nodes int `json:"nodes,omitempty" yaml:"nodes" usual:"10, or one a value"`

	// shards: number for each node; usually 2
	Shards int `json:"shards,omitempty" yaml:"shards" usual:"2"`
	// labels: number for each node; usually 2
	Labels int `json:"labels,omitempty" yaml:"labels" usual:"2"`
	// dirichlet, quantity-dirichlet: concentration; usually 0.5
	Alpha float64 `json:"alpha,omitempty" yaml:"alpha" usual:"0.5"`
	// quantity-lognormal: standard deviation of the logarithm of the size; usually 1
	Sigma float64 `json:"sigma,omitempty" yaml:"sigma" usual:"1"`
	// quantity-power-law: exponent; usually 1
	Exponent float64 `json:"exponent,omitempty" yaml:"exponent" usual:"1"`
	// dirichlet and quantity-…: fewest examples of a node; usually 10, or a quarter of the fair share
	// if that is less
	Least  int    `json:"least,omitempty" yaml:"least" usual:"10 or less"`
	Column string `json:"column,omitempty" yaml:"column"` // column: its name
	// noise: variance for the last node; usually 0.1
	Variance float64 `json:"variance,omitempty" yaml:"variance" usual:"0.1"`
}

// kindInfo describes a partition.
type kindInfo struct {
	keys  []string // parameters that it reads besides kind and nodes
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
		func(s Settings) Partitioner { return Noise{Variance: cmp.Or(s.Variance, .1)} }},
	"dirichlet": {[]string{"alpha", "least"}, func(s Settings) Partitioner {
		return Dirichlet{cmp.Or(s.Alpha, .5), s.Least}
	}},
	"quantity-dirichlet": {[]string{"alpha", "least"}, func(s Settings) Partitioner {
		return QuantityDirichlet{cmp.Or(s.Alpha, .5), s.Least}
	}},
	"quantity-lognormal": {[]string{"sigma", "least"}, func(s Settings) Partitioner {
		return QuantityLogNormal{cmp.Or(s.Sigma, 1), s.Least}
	}},
	"quantity-power-law": {[]string{"exponent", "least"}, func(s Settings) Partitioner {
		return QuantityPowerLaw{cmp.Or(s.Exponent, 1), s.Least}
	}},
}

// defaultMinSize is the usual minimum of examples for a node if sizes are drawn: 10 as in Li et al.
// 2022, or a quarter of the fair share if that is less. With a higher minimum, hardly any draw
// would succeed.
func defaultMinSize(minSize, examples, nodes int) int {
	if minSize != 0 {
		return minSize
	}
	return min(10, max(1, examples/nodes/4))
}

// Kinds returns the names of all partitions in order.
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
			return nil, setting.Errorf("partition."+f.key, " is not for kind %s, but for %s", name,
				strings.Join(kindsWith(f.key), " and "))
		}
	}
	if name == "column" && s.Column == "" {
		return nil, setting.Errorf("partition.kind", " column wants column, its name")
	}
	return k.build(s), nil
}

// kindsWith returns the kinds that read a parameter.
func kindsWith(key string) (names []string) {
	for _, name := range Kinds() {
		if slices.Contains(kinds[name].keys, key) {
			names = append(names, name)
		}
	}
	return names
}
