package data

import "choir.example/internal/data/datasets"

type (
	// Set holds examples in the format that trainers accept.
	// See [choir.example/internal/data/datasets.Set].
	Set = datasets.Set
	// Parts holds the disjoint training, validation and test splits of a data set.
	// See [choir.example/internal/data/datasets.Parts].
	Parts = datasets.Parts
	// Source is a model.Source backed by rows in memory.
	// See [choir.example/internal/data/datasets.Source].
	Source = datasets.Source
	// Histories holds each user's items in chronological order, for recommenders that learn from
	// implicit feedback. See [choir.example/internal/data/datasets.Histories].
	Histories = datasets.Histories
)

// Split randomly divides rows into training (70%), validation (10%) and test (20%) splits. For a
// boolean or category label, the splits are stratified by class. See [datasets.Split].
func Split(s *Schema, rows []Row, seed uint64) Parts { return datasets.Split(s, rows, seed) }

// SplitFor is like Split, for callers that have separate test rows. It uses 90% of rows for
// training and 10% for validation. See [datasets.SplitFor].
func SplitFor(s *Schema, rows, test []Row, seed uint64) Parts {
	return datasets.SplitFor(s, rows, test, seed)
}

// Tabular divides rows like Split and standardises them with the statistics of the training split.
func Tabular(
	s *Schema, rows []Row, seed uint64,
) (train, validation, test Set, stats *Statistics, err error) {
	return datasets.Tabular(s, rows, seed)
}

// NewSource returns a Source that converts rows to examples using the statistics t. See
// [datasets.NewSource].
func NewSource(t *Statistics, rows []Row) *Source { return datasets.NewSource(t, rows) }

// CheckMemory returns an error if the features of the given number of rows cannot fit in the
// process's memory. See [datasets.CheckMemory].
func CheckMemory(s *Schema, rows int) error { return datasets.CheckMemory(s, rows) }
