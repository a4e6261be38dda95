package model

import (
	"choir.example/model/internal/catalogue"
	"choir.example/model/internal/nn"
)

// Architectures lists the names of all architectures.
func Architectures() []string { return catalogue.Architectures() }

// Named returns a well-known architecture for examples of the input's shape and a number of
// outputs; nil and 0 stand for its usual ones. A single output is a real number, the logit of the
// positive class, or for svm its score. Several outputs are one for each class. Some architectures
// read ids, and ids says how many exist: for text the number of buckets that n-grams are hashed to,
// for recommenders the numbers of users and items.
func Named(name string, input []int, outputs int, ids ...int) (Spec, error) {
	s, err := catalogue.Named(name, input, outputs, ids...)
	return Spec(s), err
}

// MLP returns a multilayer perceptron for a yes-or-no label: ReLU layers of the hidden widths and
// one output, the logit of the positive class.
func MLP(inputs int, hidden ...int) Spec { return Spec(nn.MLP(inputs, hidden...)) }

// CharLM is a language model of characters: an embedding of 8 values, recurrent layers of the given
// kind, and scores of the next character at every step. McMahan et al. 2017, §3, use two LSTM
// layers of 256 units.
func CharLM(kind string, steps, classes, units, depth int) Spec {
	return Spec(catalogue.CharLM(kind, steps, classes, units, depth))
}

// Text classifies bags of hashed n-grams, in which id 0 is padding: it takes the mean of their
// embeddings and adds dense layers (Joulin et al. 2017). With one class the output is the logit of
// the positive one.
func Text(bag, rows, dim int, hidden []int, classes int) Spec {
	return Spec(catalogue.Text(bag, rows, dim, hidden, classes))
}

// NextItem predicts which of several items comes next after a history, in which id 0 is padding. It
// scores them by the mean of the history's embeddings, in which newer items weigh more.
func NextItem(history, rows, dim, items int) Spec {
	return Spec(catalogue.NextItem(history, rows, dim, items))
}

// RecommendMLP predicts whether a user takes an item: embeddings of both, a hidden layer, and one
// logit for each answer.
func RecommendMLP(users, items, dim, hidden, predictions int) Spec {
	return Spec(catalogue.RecommendMLP(users, items, dim, hidden, predictions))
}

// RecommendLSTM predicts the same from a sequence of users and items.
func RecommendLSTM(steps, users, items, dim, units, predictions int) Spec {
	return Spec(catalogue.RecommendLSTM(steps, users, items, dim, units, predictions))
}

// Factorisation scores items for a user by matrix factorisation with biases. An example is a user
// and a number of items. For the losses bpr and sampled-softmax the first item is the chosen one,
// and the others are randomly drawn.
func Factorisation(users, items, factors, scored int, loss string) Spec {
	return Spec(catalogue.Factorisation(users, items, factors, scored, loss))
}

// CheckMLP returns an error for widths that a job may not ask for. Its limits must never change, as
// old logs contain its decisions.
func CheckMLP(inputs int, hidden []int) error { return nn.CheckMLP(inputs, hidden) }

// CheckMLPBatch returns an error if a batch is too large for widths that CheckMLP has accepted.
func CheckMLPBatch(inputs int, hidden []int, rows int) error {
	return nn.CheckMLPBatch(inputs, hidden, rows)
}
