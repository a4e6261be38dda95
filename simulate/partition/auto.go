package partition

import "math/rand/v2"

// autoKind is the kind that For chooses by the examples.
const autoKind = "auto"

const (
	maxAutoNodes    = 20  // most nodes of kind auto, unless the examples have owners
	maxAutoOwners   = 100 // most nodes if they have
	minAutoExamples = 50  // fewest examples that it wants for a node, on average
)

// For replaces kind auto by a partition that suits the examples: by their owners if they have any,
// with skewed labels if there are classes and enough examples, and otherwise at random. It returns
// other settings as they are.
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

// auto is kind auto for callers that do not use For.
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
