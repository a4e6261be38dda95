// Package central trains a model in one place, without a federation: the baseline that a federation
// is compared with.
package central

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"choir.example/cmd/choir/internal/cli"
	"choir.example/cmd/choir/internal/encoderloader"
	"choir.example/cmd/choir/internal/modelfile"
	"choir.example/cmd/choir/internal/rowsfile"
	"choir.example/internal/config/setting"
	"choir.example/internal/data/schemas"
	"choir.example/internal/usererr"
	"choir.example/model/data"
	"choir.example/model/recommend"
	"choir.example/simulate/dataset"
)

// Source says what to learn from. Its fields are the flags of choir train.
type Source struct {
	Data    string // name of a public data set, or a file of rows
	From    string // directory with the files of a public data set
	Test    string // file of rows to test with
	Schema  string
	Format  string
	Rows    rowsfile.Flags
	BadRows string
	Model   string // architecture: a name or a file
	Inputs  string // of rows, as schemas.Schema.WithInputs takes them
	Length  int    // length of an example of ids; 0 means the default
	Seed    uint64
}

// loader reads a source.
type loader struct {
	Source
	encoding
	skipped []data.Skipped    // bad rows of each file
	bad     *rowsfile.BadRows // all of them; nil without --bad-rows
}

// encoding gets and runs the encoders of a schema, for the command that has called Load.
type encoding struct {
	resolve func(path string) (*schemas.Schema, error)
	put     func(*schemas.Schema, []schemas.Row) error
}

// publicSets reads the public data sets by name.
var publicSets = map[string]func(l *loader) (*Set, error){
	"shoppers":        (*loader).shoppers,
	"mnist":           (*loader).published,
	"fashion-mnist":   (*loader).published,
	"banking77":       (*loader).published,
	"tinyshakespeare": (*loader).shakespeare,
	"online-retail":   (*loader).retail,
}

// Load reads the source, and prints which rows were left out.
func (s Source) Load(ctx context.Context, t *cli.Terminal) (*Set, error) {
	l := &loader{Source: s}
	var files encoderloader.Files
	l.resolve = func(path string) (schema *schemas.Schema, err error) {
		schema, files, err = modelfile.ResolveSchema(ctx, t, path)
		return schema, err
	}
	l.put = func(schema *schemas.Schema, rows []schemas.Row) error {
		cut, err := files.Put(ctx, t, schema, rows)
		encoderloader.WarnOfCut(t, cut)
		return explained(err)
	}
	set, err := l.load()
	if err == nil {
		set.Encoders = files
	}
	for _, skipped := range l.skipped { // also if loading failed because too few rows were left
		rowsfile.PrintSkipped(t, skipped)
	}
	if err == nil && l.bad != nil && l.bad.Rows > 0 {
		fmt.Fprintln(t.Err, l.bad)
	}
	return set, err
}

func (l *loader) load() (*Set, error) {
	read, public := publicSets[l.Data]
	switch {
	case !public && l.Schema == "":
		return nil, usererr.Usage(fmt.Sprintf("--data %s needs --schema FILE", l.Data),
			"it is not a public data set, so it must be a file of rows")
	case !public && l.From != "" || public && l.Data == "shoppers" && l.From != "":
		return nil, usererr.Usage("--from is for mnist, fashion-mnist, banking77, tinyshakespeare and online-retail", "")
	case l.Length > 0 &&
		!slices.Contains([]string{"banking77", "tinyshakespeare", "online-retail"}, l.Data):
		return nil, usererr.Usage(fmt.Sprintf("--length cannot be used with %s, whose examples have a fixed length", l.Data), "")
	case public && l.Data != "shoppers" && l.Inputs != "":
		return nil, usererr.Usage("--inputs is for shoppers or a file of rows, and so is --model trees", "")
	case public && l.Schema != "":
		return nil, usererr.Usage("--schema is for a file of rows", "")
	case public && l.Test != "":
		return nil, usererr.Usage(fmt.Sprintf("--test is for a file of rows; %s has examples to test with",
			l.Data), "")
	case public && (l.Format != "" || l.BadRows != "" || l.Rows != rowsfile.Flags{}):
		return nil, usererr.Usage("--format and the flags about rows are for a file of rows", "")
	case public && l.Data != "shoppers" && l.From == "":
		return nil, usererr.Usage(fmt.Sprintf("--data %s needs --from DIR", l.Data),
			"DIR holds the published files; choir does not download them")
	case !public:
		read = (*loader).rows
	}
	set, err := read(l)
	if err != nil {
		return nil, usererr.FileError("data", err)
	}
	if set.Train.Len() == 0 || set.Validation.Len() == 0 {
		return nil, fmt.Errorf("%s: there are too few examples: %d to learn from, %d to validate with",
			l.Data, set.Train.Len(), set.Validation.Len())
	}
	return set, nil
}

// lengthOr is --length or the default.
func (l *loader) lengthOr(usual int) int {
	if l.Length > 0 {
		return l.Length
	}
	return usual
}

// published reads a data set as experiments do, and takes a tenth of its training part for
// validation.
func (l *loader) published() (*Set, error) {
	d, err := (&dataset.Loader{}).Load(dataset.DataSettings{Name: l.Data, Path: l.From,
		Length: l.Length}, l.Seed)
	if wrong := (*setting.Error)(nil); errors.As(err, &wrong) && wrong.Path == "data.path" {
		for errors.As(wrong.Err, &wrong) { // the innermost error has only the reason
		}
		return nil, fmt.Errorf("--from%w", wrong.Err)
	}
	if err != nil {
		return nil, err
	}
	rest, validation := d.Train.Divide(.1, l.Seed)
	set := &Set{Train: rest, Validation: recommend.Queries{Set: validation},
		Test: recommend.Queries{Set: d.Test}, tables: d.Tables}
	if l.Data == "banking77" {
		set.ids, set.names = true, []string{"text"}
	}
	return set, nil
}

func (l *loader) shakespeare() (*Set, error) {
	train, validation, _, err := data.TinyShakespeare(l.From, l.lengthOr(64))
	return &Set{Train: train, Validation: recommend.Queries{Set: validation}, ids: true,
		names: []string{"rnn", "lstm"}}, err
}
