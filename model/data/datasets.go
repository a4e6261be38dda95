package data

import "choir.example/internal/data/datasets"

type (
	// Set holds examples in the format that trainers accept.
	// See [choir.example/internal/data/datasets.Set].
	Set = datasets.Set
	// Parts holds the disjoint training, validation and test splits of a data set.
	// See [choir.example/internal/data/datasets.Parts].
	Parts = datasets.Parts
	// Histories holds each user's items in chronological order, for recommenders that learn from
	// implicit feedback. See [choir.example/internal/data/datasets.Histories].
	Histories = datasets.Histories
)

// Split randomly divides rows into training (70%), validation (10%) and test (20%) splits. For a
// boolean or category label, the splits are stratified by class. See [datasets.Split].
func Split(s *Schema, rows []Row, seed uint64) Parts { return datasets.Split(s, rows, seed) }
