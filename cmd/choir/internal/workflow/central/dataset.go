package central

import (
	"errors"
	"fmt"

	"choir.example/internal/config/setting"
	"choir.example/internal/data/datasets"
	"choir.example/internal/data/samples"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/model/recommend"
	"choir.example/simulate/dataset"
)

// Source describes where the training data comes from.
type Source struct {
	// Name selects a public data set. If Rows is set, Name only identifies the data in error
	// messages.
	Name   string
	Dir    string // directory with the files of a public data set
	Rows   *Rows  // nil for a public data set
	Inputs string // input encoding for rows; see schemas.Schema.WithInputs
	// Length is the length of each example in a data set of id sequences, such as purchase
	// histories. 0 means the default.
	Length int
	Seed   uint64

	// Architecture is the model to be trained. The online-retail data set needs it, because
	// different recommenders require examples in different formats.
	Architecture Architecture
}

// Dataset holds the training, validation and test examples.
type Dataset struct {
	Train            datasets.Set
	Validation, Test recommend.Queries   // the test set may be empty
	Schema           *schemas.Schema     // nil unless the examples are rows
	Statistics       *schemas.Statistics // column statistics for standardising the features

	name          string
	hasIDs        bool     // inputs are ids, which need an embedding
	architectures []string // built-in architectures that accept this data set's id inputs
	tables        []int    // number of ids in each embedding table

	ranker            *recommend.Scorer // nil unless the task is to rank items
	resampleNegatives func(epoch int)   // nil if the task uses no negative sampling
}

// publicSets maps the name of each public data set to its loader.
var publicSets = map[string]func(Source) (*Dataset, error){
	"shoppers":        loadShoppers,
	"mnist":           loadPresplit,
	"fashion-mnist":   loadPresplit,
	"banking77":       loadPresplit,
	"tinyshakespeare": loadShakespeare,
	"online-retail":   loadRetail,
}

// IsPublic reports whether name is a public data set that Load supports.
func IsPublic(name string) bool { return publicSets[name] != nil }

// Load reads the data and splits it into training, validation and test sets.
func Load(s Source) (*Dataset, error) {
	load := publicSets[s.Name]
	if s.Rows != nil {
		load = splitRows
	} else if load == nil {
		return nil, fmt.Errorf("%s is not a public data set", s.Name)
	}
	d, err := load(s)
	if err != nil {
		return nil, usererr.FileError("data", err)
	}
	if d.Train.Len() == 0 || d.Validation.Len() == 0 {
		return nil, fmt.Errorf("%s: too few examples: %d for training and %d for validation",
			s.Name, d.Train.Len(), d.Validation.Len())
	}
	d.name = s.Name
	return d, nil
}

// lengthOr returns s.Length, or fallback if Length is 0.
func (s Source) lengthOr(fallback int) int {
	if s.Length > 0 {
		return s.Length
	}
	return fallback
}

// loadPresplit reads a data set that comes with its own test set. It holds out a tenth of the
// training set for validation.
func loadPresplit(s Source) (*Dataset, error) {
	d, err := (&dataset.Loader{}).Load(dataset.DataSettings{Name: s.Name, Path: s.Dir,
		Length: s.Length}, s.Seed)
	if invalid := (*setting.Error)(nil); errors.As(err, &invalid) && invalid.Path == "data.path" {
		// The outer errors name the setting data.path, but the user passed the --from flag. Use the
		// innermost error, and prefix it with the flag's name.
		for errors.As(invalid.Err, &invalid) {
		}
		return nil, fmt.Errorf("--from%w", invalid.Err)
	}
	if err != nil {
		return nil, err
	}
	rest, validation := d.Train.Divide(.1, s.Seed)
	set := &Dataset{Train: rest, Validation: recommend.Queries{Set: validation},
		Test: recommend.Queries{Set: d.Test}, tables: d.Tables}
	if s.Name == "banking77" {
		set.hasIDs, set.architectures = true, []string{"text"}
	}
	return set, nil
}

func loadShakespeare(s Source) (*Dataset, error) {
	train, validation, _, err := samples.TinyShakespeare(s.Dir, s.lengthOr(64))
	return &Dataset{Train: train, Validation: recommend.Queries{Set: validation}, hasIDs: true,
		architectures: []string{"rnn", "lstm"}}, err
}
