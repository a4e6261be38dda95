package data

import "choir.example/internal/data/datasets"

type (
	// Set holds examples in the form that trainers take.
	Set = datasets.Set
	// Parts are the disjoint parts of a data set.
	Parts = datasets.Parts
	// Source is a model.Source of rows in memory.
	Source = datasets.Source
	// Histories holds the items of each user in the order of time, for recommenders that learn from
	// implicit feedback.
	Histories = datasets.Histories
)

// Split divides rows 70/10/20 by the seed, with the same shares for every class of a boolean or
// category label. See [datasets.Split].
func Split(s *Schema, rows []Row, seed uint64) Parts { return datasets.Split(s, rows, seed) }

// SplitFor is Split for callers with separate test rows: 90 % are for training and 10 % for
// validation. See [datasets.SplitFor].
func SplitFor(s *Schema, rows, test []Row, seed uint64) Parts {
	return datasets.SplitFor(s, rows, test, seed)
}

// Tabular divides rows like Split and standardises them by the statistics of the training part.
func Tabular(
	s *Schema, rows []Row, seed uint64,
) (train, validation, test Set, stats *Statistics, err error) {
	return datasets.Tabular(s, rows, seed)
}

// NewSource returns the examples of rows. See [datasets.NewSource].
func NewSource(t *Statistics, rows []Row) *Source { return datasets.NewSource(t, rows) }

// CheckMemory returns an error if the features of so many rows cannot fit into the process's
// memory. See [datasets.CheckMemory].
func CheckMemory(s *Schema, rows int) error { return datasets.CheckMemory(s, rows) }
