package partition

import "math/rand/v2"

// autoKind is the value of Settings.Kind that selects a partition automatically. The method
// Settings.For makes that choice based on the examples.
const autoKind = "auto"

const (
	maxAutoNodes    = 20  // maximum number of nodes if the examples have no owners
	maxAutoOwners   = 100 // maximum number of nodes if the examples have owners
	minAutoExamples = 50  // minimum average number of examples per node
)

// For resolves the partition kind "auto" to a kind that suits the examples. Settings of any other
// kind are returned unchanged. It chooses the first of these that applies:
//
//   - by owner, if the examples have owners;
//   - label skew, if there are classes and enough examples;
//   - uniformly at random.
func (s Settings) For(x Examples) Settings {
	if s != (Settings{Kind: autoKind, Nodes: s.Nodes}) {
		return s
	}
	n := len(x.Labels)
	nodes := min(max(n/minAutoExamples, 2), maxAutoNodes, n)
	if x.Natural != "" {
		s.Kind, nodes = "natural", min(Column{}.Nodes(x), maxAutoOwners)
	}
	if s.Nodes == 0 {
		s.Nodes = nodes
	}
	switch {
	case x.Natural != "":
	case x.Classes > 1 && n >= minAutoExamples*max(s.Nodes, x.Classes):
		s.Kind, s.Alpha, s.Least = "dirichlet", 1, 1
	default:
		s.Kind = "iid"
	}
	return s
}

// auto is the Partitioner for the kind "auto". When it receives the examples, it calls Settings.For
// to choose the actual kind of partition.
type auto struct{}

// Nodes implements Sized.
func (auto) Nodes(x Examples) int { return Settings{Kind: autoKind}.For(x).Nodes }

// Divide implements Partitioner.
func (auto) Divide(x Examples, nodes int, rng *rand.Rand) ([][]int32, error) {
	p, err := Settings{Kind: autoKind, Nodes: nodes}.For(x).Partitioner()
	if err != nil {
		return nil, err
	}
	return p.Divide(x, nodes, rng)
}
