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

// Source describes the data to learn from.
type Source struct {
	Name   string // of a public data set; with Rows, what errors call them
	Dir    string // has the files of a public data set
	Rows   *Rows  // nil for a public data set
	Inputs string // for rows, as schemas.Schema.WithInputs takes them
	Length int    // length of an example of ids; 0 means the default
	Seed   uint64

	Architecture Architecture // determines the form of the examples of online-retail
}

// Dataset has the examples to train and to evaluate on.
type Dataset struct {
	Train            datasets.Set
	Validation, Test recommend.Queries   // Test may be empty
	Schema           *schemas.Schema     // nil unless the examples are rows
	Statistics       *schemas.Statistics // standardise the features of rows

	name          string
	hasIDs        bool     // inputs are ids, which need an embedding
	architectures []string // those that fit these ids
	tables        []int    // number of ids of each kind

	ranker            *recommend.Scorer // nil unless items are ranked
	resampleNegatives func(epoch int)   // nil if there are no negatives
}

// publicSets has the loaders of the public data sets.
var publicSets = map[string]func(Source) (*Dataset, error){
	"shoppers":        loadShoppers,
	"mnist":           loadPresplit,
	"fashion-mnist":   loadPresplit,
	"banking77":       loadPresplit,
	"tinyshakespeare": loadShakespeare,
	"online-retail":   loadRetail,
}

// IsPublic reports whether Load knows a data set by name.
func IsPublic(name string) bool { return publicSets[name] != nil }

// Load makes the training, validation and test sets.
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
		return nil, fmt.Errorf("%s: there are too few examples: %d to learn from, %d to "+
			"validate with", s.Name, d.Train.Len(), d.Validation.Len())
	}
	d.name = s.Name
	return d, nil
}

// lengthOr returns Length, or a default if it is 0.
func (s Source) lengthOr(fallback int) int {
	if s.Length > 0 {
		return s.Length
	}
	return fallback
}

// loadPresplit reads a data set that has its own test set. It holds out a tenth of the rest for
// validation.
func loadPresplit(s Source) (*Dataset, error) {
	d, err := (&dataset.Loader{}).Load(dataset.DataSettings{Name: s.Name, Path: s.Dir,
		Length: s.Length}, s.Seed)
	if invalid := (*setting.Error)(nil); errors.As(err, &invalid) && invalid.Path == "data.path" {
		for errors.As(invalid.Err, &invalid) { // the innermost error has only the reason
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
