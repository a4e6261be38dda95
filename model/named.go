package model

import (
	"choir.example/model/internal/catalogue"
	"choir.example/model/internal/nn"
)

// Architectures returns the names of all built-in architectures.
func Architectures() []string { return catalogue.Architectures() }

// Named returns the built-in architecture with the given name, input shape and number of outputs. A
// nil input or 0 outputs selects the architecture's default.
//
// A model with several outputs has one per class. A single output is a regression value or the
// logit of the positive class. In the "svm" architecture, it is a score rather than a logit.
//
// If the architecture takes ids as input, `ids` gives the number of distinct ids. For a text model,
// pass the number of hash buckets for n-grams. For a recommender, pass the numbers of users and
// items.
func Named(name string, input []int, outputs int, ids ...int) (Spec, error) {
	s, err := catalogue.Named(name, input, outputs, ids...)
	return Spec(s), err
}

// MLP returns a multilayer perceptron for a boolean label. It has ReLU layers with the given hidden
// widths, and a single output: the logit of the positive class.
func MLP(inputs int, hidden ...int) Spec { return Spec(nn.MLP(inputs, hidden...)) }

// CharLM returns a character-level language model. It has an 8-dimensional embedding and recurrent
// layers of the given kind, and scores the next character at every step. McMahan et al. 2017, §3,
// use two LSTM layers of 256 units.
func CharLM(kind string, steps, classes, units, depth int) Spec {
	return Spec(catalogue.CharLM(kind, steps, classes, units, depth))
}

// Text returns a classifier for bags of hashed n-grams, in which id 0 is padding. It averages the
// n-gram embeddings and applies dense layers (Joulin et al. 2017). If classes is 1, the output is
// the logit of the positive class.
func Text(bag, rows, dim int, hidden []int, classes int) Spec {
	return Spec(catalogue.Text(bag, rows, dim, hidden, classes))
}

// NextItem returns a model that predicts the next item from a history of item ids, in which id 0 is
// padding. It scores the items using a weighted mean of the history's embeddings, with more weight
// on newer items.
func NextItem(history, rows, dim, items int) Spec {
	return Spec(catalogue.NextItem(history, rows, dim, items))
}

// RecommendMLP returns a model that predicts whether a user chooses an item. It has user and item
// embeddings and one hidden layer. The predictions argument is the number of outputs, each of which
// is a logit.
func RecommendMLP(users, items, dim, hidden, predictions int) Spec {
	return Spec(catalogue.RecommendMLP(users, items, dim, hidden, predictions))
}

// RecommendLSTM is like RecommendMLP but uses an LSTM over a sequence of users and items.
func RecommendLSTM(steps, users, items, dim, units, predictions int) Spec {
	return Spec(catalogue.RecommendLSTM(steps, users, items, dim, units, predictions))
}

// Factorisation returns a matrix factorisation model with biases, which scores items for a user. An
// example consists of a user and the items to score. With the ranking losses "bpr" and
// "sampled-softmax", the first item is the one that the user chose. The remaining items are random
// negative samples.
func Factorisation(users, items, factors, scored int, loss string) Spec {
	return Spec(catalogue.Factorisation(users, items, factors, scored, loss))
}

// CheckMLP returns an error if a multilayer perceptron with these layer widths is too large for a
// job. The limits must never change, because a coordinator that replays its log must accept the
// same jobs as before.
func CheckMLP(inputs int, hidden []int) error { return nn.CheckMLP(inputs, hidden) }

// CheckMLPBatch returns an error if a batch with this many rows is too large for a multilayer
// perceptron. The layer widths must already have passed CheckMLP.
func CheckMLPBatch(inputs int, hidden []int, rows int) error {
	return nn.CheckMLPBatch(inputs, hidden, rows)
}
