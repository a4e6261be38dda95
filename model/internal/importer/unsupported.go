package importer

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"choir.example/model/internal/onnxfile"
)

// An unsupportedError describes a valid use of an operator that choir's layers cannot express.
type unsupportedError string

func (l unsupportedError) Error() string {
	return string(l) + " is not supported; " + unsupportedHint
}

func unsupported(format string, args ...any) error {
	return unsupportedError(fmt.Sprintf(format, args...))
}

const unsupportedHint = "change the model, or distil a student from its predictions with " +
	"--teacher-outputs"

// An unsupportedReport collects all unsupported features of a graph, so that one error can list
// them.
type unsupportedReport struct {
	operators map[string]int // number of nodes with each unsupported operator or attribute
	// uses describes the cases in which a supported operator is used in an unsupported way. Each
	// entry names the first node with that problem.
	uses  []string
	seen  map[string]bool
	loops bool // whether the graph has a Loop, which is how PyTorch exports an EmbeddingBag
}

// runAll imports the nodes in order. It continues after an unsupported node, so that one error can
// list all of them. Nodes that depend on an unsupported node are checked only for their operator
// and attributes.
func (b *builder) runAll(nodes []*onnxfile.Node) error {
	r := unsupportedReport{operators: map[string]int{}, seen: map[string]bool{}}
	if n := countAttentions(b.graph, nodes); n > 0 {
		r.operators["attention"] = n
	}
	failure, lost := b.bindInputs(), map[string]bool{}
	for _, n := range nodes {
		list := unsupportedFeatures(n, b.graph.Opsets[""])
		for _, what := range list {
			r.operators[what]++
		}
		r.loops = r.loops || n.Op == "Loop"
		if failure == nil && list == nil &&
			!slices.ContainsFunc(n.Inputs, func(name string) bool { return lost[name] }) {
			err := b.run(n)
			if err == nil {
				continue
			}
			if what := unsupportedError(""); errors.As(err, &what) {
				r.add(n, what)
			} else {
				failure = fmt.Errorf("%s node %.80q: %w", n.Op, nodeName(n), err)
			}
		}
		for _, name := range n.Outputs {
			lost[name] = name != ""
		}
	}
	if len(r.operators)+len(r.uses) == 0 {
		return failure
	}
	return r.err()
}

func (r *unsupportedReport) add(n *onnxfile.Node, what unsupportedError) {
	const limit = 20
	if key := n.Op + string(what); !r.seen[key] && len(r.uses) < limit {
		r.seen[key] = true
		r.uses = append(r.uses, fmt.Sprintf("%s node %.80q: %s is not supported", n.Op, nodeName(n),
			string(what)))
	}
}

func (r *unsupportedReport) err() error {
	// The error lists at most this many entries, which is more than the number of ONNX operators.
	const limit = 250
	var list, parts []string
	for _, what := range slices.Sorted(maps.Keys(r.operators))[:min(len(r.operators), limit)] {
		list = append(list, fmt.Sprintf("%s (%d)", what, r.operators[what]))
	}
	if list != nil {
		parts = append(parts, "unsupported operators: "+strings.Join(list, ", "))
	}
	parts = append(parts, r.uses...)
	switch {
	case r.operators["attention"] > 0:
		parts = append(parts, "choir cannot import attention layers; distil a student from the model's "+
			"predictions with --teacher-outputs, or serve the model through a trainer")
	case r.loops:
		parts = append(parts, "if the loop comes from an EmbeddingBag, replace it with "+
			"embedding(ids).sum(1) or .mean(1)",
			unsupportedHint)
	default:
		parts = append(parts, unsupportedHint)
	}
	return errors.New(strings.Join(parts, "; "))
}

// countAttentions counts the attention blocks in a graph. A block is either an attention operator
// or the pattern softmax(a·b)·c, where a, b and c are computed values.
func countAttentions(g *onnxfile.Graph, nodes []*onnxfile.Node) (count int) {
	const (
		constant = iota
		computed
		// The tensor may hold attention scores: it derives from a product of two non-constant
		// tensors.
		scores
		// The tensor may hold attention weights: it derives from a softmax of attention scores.
		weights
	)
	stages := map[string]int{}
	for _, in := range g.Inputs {
		stages[in.Name] = computed
	}
	for _, n := range nodes {
		stage, factors := constant, 0
		for _, name := range n.Inputs {
			stage, factors = max(stage, stages[name]), factors+min(stages[name], 1)
		}
		switch product := n.Op == "MatMul" || n.Op == "Einsum"; {
		case n.Op == "Shape":
			stage = constant
		case strings.HasSuffix(n.Op, "Attention"), product && factors > 1 && stage == weights:
			stage, count = computed, count+1
		case product && factors > 1:
			stage = scores
		case product || n.Op == "Gemm":
			stage = min(stage, computed)
		case n.Op == "Softmax" && stage == scores:
			stage = weights
		}
		for _, name := range n.Outputs {
			if name != "" {
				stages[name] = stage
			}
		}
	}
	return count
}
